import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js'
import {
  AppendEventsRequest,
  AppendEventsResponse,
  type Criterion,
  SourceEventsRequest,
  SourceEventsResponse,
  type Tag
} from '../../../src/wire/generated/dcb.js'
import {
  Event,
  EventWithToken,
  GetAggregateEventsRequest,
  GetEventsRequest,
  TrackingToken
} from '../../../src/wire/generated/event.js'
import { KeyedAppendRequest, Receipt } from '../../../src/wire/generated/receipts.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import type { LoggedValue } from '../../simulation/history/operation.js'
import type { Credentials } from '../../support/bytes-client.js'
import { isRefusalCode } from '../../support/refusals.js'
import { type Append, isAppend, type Outcome, type Request, type Success } from './history.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'
const DCB_SERVICE = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore'
const bytes = (message: Buffer) => message

/** A client for a node's event store that represents events and aggregates as numbers. */
export class EventCalls {
  readonly #client: Client
  #metadata = new Metadata()

  constructor(address: string, { channel, token }: Credentials = {}) {
    if (token !== undefined) this.#metadata.set('AxonIQ-Access-Token', token)
    this.#client = new Client(address, channel ?? credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1,
      'grpc.max_reconnect_backoff_ms': 1000
    })
  }

  /** Sets the context for subsequent calls. */
  in(context: string): this {
    this.#metadata = this.#metadata.clone()
    this.#metadata.set('AxonIQ-Context', context)
    return this
  }

  /** Sends a request once, and never rejects. */
  perform(request: Request, deadlineMs: number): Promise<Outcome> {
    return this.#perform(request, deadlineMs).catch(classifyError)
  }

  async #perform(request: Request, deadlineMs: number): Promise<Success> {
    if (isAppend(request)) return this.#append(request, deadlineMs)
    if (request.kind === 'read') return { kind: 'ok', length: (await this.lastToken(deadlineMs)) + 1 }
    if (request.kind === 'readAggregate') {
      const message = encodeMessage(GetAggregateEventsRequest, {
        aggregateId: String(request.aggregate),
        initialSequence: 0,
        allowSnapshots: false,
        maxSequence: 0,
        minToken: 0
      })
      const responses = await this.#receive(`${SERVICE}/ListAggregateEvents`, message, deadlineMs)
      const events = responses.map(response => decodeMessage(Event, response))
      return {
        kind: 'ok',
        values: events.map(event => Number(event.messageIdentifier)),
        numbers: events.map(event => event.aggregateSequenceNumber)
      }
    }
    const message = encodeMessage(SourceEventsRequest, {
      fromSequence: request.from,
      criterion: request.criteria.map(criterionOf)
    })
    const responses = (await this.#receive(`${DCB_SERVICE}/Source`, message, deadlineMs)).map(response =>
      decodeMessage(SourceEventsResponse, response)
    )
    const events = responses.flatMap(({ result }) => (result?.$case === 'event' ? [result.value] : []))
    const last = responses.at(-1)?.result
    return {
      kind: 'ok',
      length: last?.$case === 'consistencyMarker' ? last.value : -1,
      values: events.map(({ event }) => Number(event!.identifier)),
      numbers: events.map(({ sequence }) => sequence)
    }
  }

  async #append(request: Append, deadlineMs: number): Promise<Success> {
    const parts = partsOf(request)
    const { key } = request
    if (key !== undefined) {
      const messages = parts.map(part =>
        encodeMessage(KeyedAppendRequest, {
          ...part,
          key,
          expiresAt: 0,
          eventsMayDiffer: false,
          commandId: ''
        })
      )
      const receipt = decodeMessage(
        Receipt,
        await this.#send('/myelin.Receipts/Append', messages, deadlineMs)
      )
      return { kind: 'ok', token: receipt.firstToken, isRepeat: receipt.isRepeat }
    }
    if (request.kind === 'append') {
      await this.#send(
        `${SERVICE}/AppendEvent`,
        parts.map(({ event }) => encodeMessage(Event, event!)),
        deadlineMs
      )
      return { kind: 'ok' }
    }
    const messages = parts.map(({ condition, taggedEvent }) =>
      encodeMessage(AppendEventsRequest, { condition, event: [taggedEvent!] })
    )
    const response = await this.#send(`${DCB_SERVICE}/Append`, messages, deadlineMs)
    return { kind: 'ok', token: decodeMessage(AppendEventsResponse, response).sequenceOfTheFirstEvent }
  }

  #send(path: string, messages: readonly Buffer[], deadlineMs: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const call = this.#client.makeClientStreamRequest(
        path,
        bytes,
        bytes,
        this.#metadata,
        { deadline: Date.now() + deadlineMs },
        (error, response) => (error === null ? resolve(response!) : reject(error))
      )
      call.on('error', () => {})
      for (const message of messages) call.write(message)
      call.end()
    })
  }

  #receive(path: string, request: Buffer, deadlineMs: number): Promise<Buffer[]> {
    const options = { deadline: Date.now() + deadlineMs }
    return this.#client
      .makeServerStreamRequest(path, bytes, bytes, request, this.#metadata, options)
      .toArray()
  }

  /**
   * Returns the last token, or -1 if there are no events. Rejects if the node cannot guarantee that it has seen all acknowledged events.
   */
  lastToken(deadlineMs: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + deadlineMs }
      this.#client.makeUnaryRequest(
        `${SERVICE}/GetLastToken`,
        bytes,
        bytes,
        Buffer.alloc(0),
        this.#metadata,
        options,
        (error, response) =>
          error === null ? resolve(decodeMessage(TrackingToken, response!).token) : reject(error)
      )
    })
  }

  /**
   * Streams up to `count` events, starting at token `from`, without a read barrier. If the stream fails, returns the events received so
   * far, but rejects if there are none or `needsAll` is set.
   */
  stream(from: number, count: number, deadlineMs: number, needsAll = false): Promise<LoggedValue[]> {
    return new Promise((resolve, reject) => {
      const values: LoggedValue[] = []
      const call = this.#client.makeBidiStreamRequest<Buffer, Buffer>(
        `${SERVICE}/ListEvents`,
        bytes,
        bytes,
        this.#metadata,
        { deadline: Date.now() + deadlineMs }
      )
      call.on('error', error => (values.length < (needsAll ? count : 1) ? reject(error) : resolve(values)))
      call.on('end', () => resolve(values))
      call.on('data', (message: Buffer) => {
        const { token, event } = decodeMessage(EventWithToken, message)
        if (token !== from + values.length)
          return call.destroy(new Error(`token ${token} after ${from + values.length - 1}`))
        values.push({
          value: Number(event!.messageIdentifier),
          aggregate: Number(event!.aggregateIdentifier),
          sequence: event!.aggregateSequenceNumber
        })
        if (values.length === count) call.cancel()
      })
      call.write(permits(from, count))
    })
  }

  close(): void {
    this.#client.close()
  }
}

function classifyError(error: ServiceError): Outcome {
  const code = error.metadata?.get('AxonIQ-ErrorCode')[0]?.toString() ?? `gRPC ${error.code}`
  // An unmet condition has no code of its own.
  if (code === 'AXONIQ-2000' || error.details?.includes('Consistency condition is not met'))
    return { kind: 'fail', code, reason: 'conflict' }
  if (code === 'AXONIQ-2010') return { kind: 'fail', code, reason: 'keyReused' }
  return { kind: isRefusalCode(code) ? 'fail' : 'unknown', code }
}

/** Returns the content of the messages of an append, one for each event. */
function partsOf(request: Append): Pick<KeyedAppendRequest, 'condition' | 'taggedEvent' | 'event'>[] {
  const data = Buffer.alloc(request.payloadBytes ?? 100, request.payload ?? 0)
  const timestamp = Date.now()
  return request.values.map((value, i) => {
    if (request.kind === 'append') {
      const event = {
        messageIdentifier: String(value),
        aggregateIdentifier: String(request.aggregate),
        aggregateSequenceNumber: request.expected! + i,
        aggregateType: 'Register',
        timestamp,
        payload: { type: 'Written', revision: '', data },
        metaData: {},
        snapshot: false
      }
      return { condition: undefined, taggedEvent: undefined, event }
    }
    const { tags, criteria, from = 0 } = request
    const event = {
      identifier: String(value),
      timestamp,
      name: 'Written',
      version: '',
      payload: data,
      metadata: {}
    }
    const condition =
      i === 0 && criteria !== undefined
        ? { consistencyMarker: from, criterion: criteria.map(criterionOf) }
        : undefined
    return { condition, taggedEvent: { event, tag: tags.map(tagOf) }, event: undefined }
  })
}

function criterionOf(tags: readonly string[]): Criterion {
  return { tagsAndNames: { name: [], tag: tags.map(tagOf) } }
}

/** Parses `key=value`. */
function tagOf(text: string): Tag {
  const [key, value] = text.split('=')
  return { key: Buffer.from(key!), value: Buffer.from(value!) }
}

function permits(trackingToken: number, numberOfPermits: number): Buffer {
  return encodeMessage(GetEventsRequest, {
    trackingToken,
    numberOfPermits,
    clientId: 'nemesis',
    componentName: 'nemesis',
    processor: 'nemesis',
    blacklist: [],
    forceReadFromLeader: false
  })
}
