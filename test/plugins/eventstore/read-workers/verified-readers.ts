import { setTimeout } from 'node:timers/promises'
import type { ClientReadableStream } from '@grpc/grpc-js'
import { SourceEventsResponse, StreamEventsResponse } from '../../../../src/wire/generated/dcb.js'
import { Event, EventWithToken } from '../../../../src/wire/generated/event.js'
import { StreamSignal } from '../../../../src/wire/generated/persistent-streams.js'
import { decodeMessage, encodeInt64Fields, wrapMessage } from '../../../../src/wire/index.js'
import { event } from '../../../eventstore/store-fixture.js'
import { BytesClient } from '../../../support/bytes-client.js'
import { sourceRequest } from '../../../support/dcb-messages.js'
import { STREAM_SERVICE, StreamClient, streamProperties } from '../../../support/stream-client.js'
import { until } from '../../../support/until.js'

const IS_FULL = process.env.CI_FULL === '1'
export const EVENTS = IS_FULL ? 2000 : 1000
const AGGREGATES = 10
/** Leaves some CPU time for the changes that a test makes. */
const PAUSE_MS = IS_FULL ? 20 : 100
const CLASSIC = '/io.axoniq.axonserver.grpc.event.EventStore'
const DCB = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore'

/** One read. It must return the tokens `first`, `first + step` and so on, up to `EVENTS`. */
interface Read {
  readonly call: ClientReadableStream<Buffer>
  /** Returns the token and payload of a response, if it has an event. */
  decode(message: Buffer): readonly [token: number, payload: Buffer] | undefined
  readonly first?: number
  readonly step?: number
}

/** The size depends on the version, so that a transformation moves the events within their files. */
function payloadAt(token: number, version: number): string {
  return `${version} of ${token} `.padEnd(300 + ((token + version * 37) % 200), '.')
}

export function eventAt(token: number, version: number): Buffer {
  return event(`a${token % AGGREGATES}`, Math.floor(token / AGGREGATES), 1000, payloadAt(token, version))
}

function readTagged(client: BytesClient, method: 'Source' | 'Stream', aggregate?: number): Read {
  const criteria = aggregate === undefined ? [] : [{ tags: [`Order=a${aggregate}`] }]
  return {
    call: client.serverStream(`${DCB}/${method}`, sourceRequest({ from: 0, criteria })),
    decode(message) {
      if (method === 'Source' && decodeMessage(SourceEventsResponse, message).result?.$case !== 'event')
        return undefined
      const { sequence, event } = decodeMessage(StreamEventsResponse, message).event!
      return [sequence, event!.payload]
    },
    ...(aggregate !== undefined && { first: aggregate, step: AGGREGATES })
  }
}

const READS: Record<string, (client: BytesClient, round: number) => Read> = {
  replay(client) {
    const call = client.duplex(`${CLASSIC}/ListEvents`)
    call.write(encodeInt64Fields([0, EVENTS]))
    return {
      call,
      decode(message) {
        const { token, event } = decodeMessage(EventWithToken, message)
        return [token, event!.payload!.data]
      }
    }
  },
  aggregate(client, round) {
    const first = round % AGGREGATES
    return {
      call: client.serverStream(`${CLASSIC}/ListAggregateEvents`, wrapMessage(1, Buffer.from(`a${first}`))),
      decode(message) {
        const { aggregateSequenceNumber, payload } = decodeMessage(Event, message)
        return [aggregateSequenceNumber * AGGREGATES + first, payload!.data]
      },
      first,
      step: AGGREGATES
    }
  },
  persistentStream(client) {
    const call = client.duplex(`${STREAM_SERVICE}/OpenStream`)
    // Nothing is acknowledged, so each connection starts at the first event.
    const stream = new StreamClient(request => call.write(request)).open('stream', streamProperties())
    return {
      call,
      decode(message) {
        const { type } = decodeMessage(StreamSignal, message)
        if (type?.$case === 'event') return [type.value.event!.token, type.value.event!.event!.payload!.data]
        stream.receive(message)
        return undefined
      }
    }
  },
  source: (client, round) => readTagged(client, 'Source', round % AGGREGATES),
  stream: client => readTagged(client, 'Stream'),
  filteredStream: (client, round) => readTagged(client, 'Stream', round % AGGREGATES)
}

/** Reads the events of `eventAt` from a DCB context again and again, in every way that a client can, and records each deviation. */
export class VerifiedReaders {
  readonly faults = new Set<string>()
  /** A read that starts now must return no earlier version of an event. */
  versionMin = 0
  /** Events before this token may be missing, because retention is deleting them. */
  deletedBefore = 0
  /** Matches the errors that are no fault. A read that ends too early has the error `OK`. */
  expectedErrors: RegExp | undefined
  readonly #client: BytesClient
  readonly #completed = new Map<string, number>()
  readonly #loops: Promise<void>[]
  readonly #calls = new Set<Read['call']>()
  #isStopped = false

  constructor(address: string, context: string) {
    this.#client = new BytesClient(address, context)
    this.#loops = Object.entries(READS).map(async ([name, open]) => {
      this.#completed.set(name, 0)
      for (let round = 0; !this.#isStopped; round++) {
        const fault = await this.#verify(open(this.#client, round))
        if (fault !== undefined && !this.#isStopped) this.faults.add(`${name}: ${fault}`)
        this.#completed.set(name, round + 1)
        await setTimeout(PAUSE_MS)
      }
    })
  }

  /** Waits until each kind of read has started and ended once more. */
  async nextRound(): Promise<void> {
    for (const [name, count] of [...this.#completed])
      await until(`a ${name} ends`, () => this.#completed.get(name)! >= count + 2)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const call of this.#calls) call.cancel()
    await Promise.all(this.#loops)
    this.#client.close()
  }

  /** Resolves with the first fault of a read, if it has one. */
  #verify({ call, decode, first = 0, step = 1 }: Read): Promise<string | undefined> {
    const { versionMin } = this
    let next = first
    this.#calls.add(call)
    return new Promise<string | undefined>(resolve => {
      const fail = (error: string) =>
        resolve(this.expectedErrors?.test(error) ? undefined : `ended before event ${next}: ${error}`)
      call.on('error', ({ message }) => fail(message)).on('end', () => fail('OK'))
      call.on('data', (message: Buffer) => {
        const [token, payload] = decode(message) ?? []
        if (token === undefined) return
        const text = String(payload)
        const version = Number.parseInt(text, 10)
        if (token < next || token - step >= Math.max(next, this.deletedBefore))
          resolve(`got event ${token} instead of ${next}`)
        if (version < versionMin || text !== payloadAt(token, version))
          resolve(`event ${token} is "${text.slice(0, 20)}", and version ${versionMin} has been applied`)
        next = token + step
        if (next >= EVENTS) resolve(undefined)
      })
    }).finally(() => {
      this.#calls.delete(call)
      call.cancel()
    })
  }
}
