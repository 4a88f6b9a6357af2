import {
  type InitializationProperties,
  type Open,
  StreamRequest,
  StreamSignal,
  type StreamStatus
} from '../../src/wire/generated/persistent-streams.js'
import type { NextAttempt } from '../../src/wire/generated/stream-control.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import type { BytesClient } from './bytes-client.js'

export const STREAM_SERVICE = '/io.axoniq.axonserver.grpc.streams.PersistentStreamService'
export const WORK_DONE = -45

export interface StreamedEvent {
  readonly segment: number
  readonly token: number
  readonly aggregate: string
  readonly isReplay: boolean
}

export function streamProperties(changes: Partial<InitializationProperties> = {}): InitializationProperties {
  return {
    segments: 1,
    initialPosition: 0,
    sequencingPolicy: undefined,
    filter: '',
    streamName: '',
    ...changes
  }
}

/** The client side of OpenStream. It requests events when it is assigned a segment, and does everything else only on demand. */
export class StreamClient {
  readonly events: StreamedEvent[] = []
  readonly segments = new Set<number>()
  /** Segments that the server has revoked and the client has not released yet. */
  readonly closed: number[] = []
  /** `OK` or the error message, once the call has ended. */
  outcome: string | undefined
  permits = 10_000
  readonly #lastTokens = new Map<number, number>()

  constructor(private readonly write: (request: Buffer) => void) {}

  static over(client: Pick<BytesClient, 'duplex'>): StreamClient {
    const call = client.duplex(`${STREAM_SERVICE}/OpenStream`)
    const stream = new StreamClient(request => call.write(request))
    call.on('data', signal => stream.receive(signal))
    call.on('error', ({ message }) => (stream.outcome = message)).on('end', () => (stream.outcome ??= 'OK'))
    return stream
  }

  get tokens(): number[] {
    return this.events.map(({ token }) => token).sort((a, b) => a - b)
  }

  open(streamId: string, initializationProperties?: InitializationProperties, more?: Partial<Open>): this {
    this.send({ $case: 'open', value: { streamId, clientId: 'reader', initializationProperties, ...more } })
    return this
  }

  request(segment: number, requests: number): void {
    this.send({ $case: 'requests', value: { segment, requests } })
  }

  acknowledge(segment: number, position: number): void {
    this.send({ $case: 'acknowledgeProgress', value: { segment, position } })
  }

  /** Reports that the handler has failed on one event, as `myelin/client` does. */
  fail(segment: number, token: number, error = 'boom', nextAttempt?: NextAttempt): void {
    const suspect = { token, type: 'Poison', id: `e${token}`, isIsolated: true, attempts: 0 }
    this.send({ $case: 'error', value: { segment, error, suspect, nextAttempt } })
  }

  acknowledgeAll(): void {
    for (const [segment, token] of this.#lastTokens) this.acknowledge(segment, token)
    this.#lastTokens.clear()
  }

  releaseClosed(): void {
    for (const segment of this.closed.splice(0)) this.acknowledge(segment, WORK_DONE)
  }

  send(request: StreamRequest['request']): void {
    this.write(encodeMessage(StreamRequest, { request }))
  }

  receive(signal: Buffer): void {
    const { segment, type } = decodeMessage(StreamSignal, signal)
    if (type?.$case === 'event') {
      const { token, event } = type.value.event!
      this.events.push({ segment, token, aggregate: event!.aggregateIdentifier, isReplay: type.value.replay })
      this.#lastTokens.set(segment, token)
    } else if (type?.$case === 'open') {
      this.segments.add(segment)
      this.#lastTokens.delete(segment)
      this.request(segment, this.permits)
    } else {
      this.segments.delete(segment)
      this.closed.push(segment)
    }
  }
}

/** Returns the segments of the first stream in the `default` context, or none while the node cannot report them. */
export async function listedSegments(url: string): Promise<StreamStatus['segments']> {
  const response = await fetch(`${url}/internal/persistent-streams`)
  return response.ok ? (((await response.json()) as StreamStatus[])[0]?.segments ?? []) : []
}
