import type { SerializedObject } from '../../wire/generated/common.js'
import type {
  QueryRequest,
  SubscriptionQuery,
  SubscriptionQueryResponse
} from '../../wire/generated/query.js'
import type { Session } from '../calls/session.js'
import type { HeldMemory } from '../channel.js'
import { checkFunction } from '../check.js'
import { reasonOf } from '../errors.js'
import { toReceived } from '../messages.js'
import type { ReceivedMessage } from '../types.js'
import { toErrorMessage } from './replies.js'

/** Maximum size of the updates that are buffered while the client reconnects to another node. */
const HELD_BYTES_MAX = 32 * 1024 * 1024
/** Estimated memory of a held response without its payload. */
const RESPONSE_BYTES = 256

type Filter = (query: ReceivedMessage) => boolean
type Response = NonNullable<SubscriptionQueryResponse['response']>

/** What `Subscribers` needs from a `HandlerStream`. */
interface Stream {
  readonly isActive: boolean
  confirmed(): Promise<boolean>
  bytesOf(request: QueryRequest): number
  send(request: {
    $case: 'subscriptionQueryResponse'
    value: SubscriptionQueryResponse
  }): Promise<void> | undefined
}

interface Subscriber {
  readonly request: QueryRequest
  /** Absent if memory is counted, because one filter could otherwise leave the payloads of all subscribers parsed. */
  readonly query: ReceivedMessage | undefined
  readonly memory: HeldMemory | undefined
  readonly stream: Stream
  /** Whether anything has been emitted for it. Whatever was emitted around the loss of its stream may not have arrived. */
  hasUpdates: boolean
  /** What has been emitted since its stream became inactive. Undefined if that was too much. */
  held: Response[] | undefined
}

/** The subscription queries that the server has announced to a client's handlers. The server bounds their number. */
export class Subscribers {
  readonly #subscribers = new Map<string, Subscriber>()
  readonly #heldBytes = new WeakMap<Stream, number>()

  constructor(private readonly session: Session) {}

  /** The server announces the open subscription queries again on each new stream. They then get what was emitted in between. */
  add(stream: Stream, { subscriptionIdentifier: id, queryRequest }: SubscriptionQuery): void {
    if (queryRequest === undefined) return
    const earlier = this.#subscribers.get(id)
    const bytes = stream.bytesOf(queryRequest)
    if (!earlier?.hasUpdates || earlier.stream === stream) {
      this.#register(stream, id, queryRequest, bytes)
      return
    }
    // Until then, the updates on the new stream could overtake those on the old one.
    void earlier.stream.confirmed().then(isConfirmed => {
      if (this.#subscribers.get(id) !== earlier || !stream.isActive) return
      const subscriber = this.#register(stream, id, queryRequest, bytes)
      if (subscriber === undefined) return
      if (isConfirmed && earlier.held !== undefined)
        for (const response of earlier.held) void this.#sendUpdate(id, subscriber, response)
      else this.#fail(stream, id, 'AXONIQ-4001', 'The handler has reconnected, so updates may have been lost')
    })
  }

  /** Returns undefined, and fails the subscription query, if there is no memory for it. */
  #register(stream: Stream, id: string, request: QueryRequest, bytes: number): Subscriber | undefined {
    this.#forget(id)
    try {
      const memory = this.session.hold(bytes)
      const query = memory === undefined ? toReceived(request, request.query) : undefined
      const subscriber = { request, query, memory, stream, hasUpdates: false, held: [] }
      this.#subscribers.set(id, subscriber)
      return subscriber
    } catch (error) {
      this.#fail(stream, id, 'AXONIQ-1900', reasonOf(error))
      return undefined
    }
  }

  #forget(id: string): void {
    this.#subscribers.get(id)?.memory?.close()
    this.#subscribers.delete(id)
  }

  #fail(stream: Stream, id: string, errorCode: string, reason: string): void {
    const { clientId, name: componentName } = this.session.options
    const errorMessage = toErrorMessage(this.session, errorCode, reason)
    void this.send(stream, id, {
      $case: 'completeExceptionally',
      value: { clientId, componentName, errorCode, errorMessage }
    })
  }

  remove({ subscriptionIdentifier }: SubscriptionQuery): void {
    this.#forget(subscriptionIdentifier)
  }

  /** Forgets the subscribers of earlier streams. Those of this stream are retained, to be recognized on the next one. */
  streamEnded(ended: Stream): void {
    // Nothing else would release their memory if the client never gets another stream.
    for (const { stream, memory } of this.#subscribers.values()) if (stream === ended) memory?.close()
    // A stream that was announced nothing may have failed before it could be.
    if (!Array.from(this.#subscribers.values()).some(({ stream }) => stream === ended)) return
    for (const [id, { stream }] of this.#subscribers)
      if (stream !== ended && !stream.isActive) this.#forget(id)
  }

  emit(type: string, payload: SerializedObject, filter?: Filter): Promise<void> {
    const { clientId, name: componentName, randomId } = this.session.options
    const update = { payload, clientId, componentName, metaData: {}, errorCode: '', errorMessage: undefined }
    return this.#broadcast(type, filter, {
      $case: 'update',
      value: { messageIdentifier: randomId(), ...update }
    })
  }

  complete(type: string, filter?: Filter): Promise<void> {
    const { clientId, name: componentName } = this.session.options
    return this.#broadcast(type, filter, { $case: 'complete', value: { clientId, componentName } })
  }

  send(stream: Stream, subscriptionIdentifier: string, response: Response): Promise<void> | undefined {
    const messageIdentifier = this.session.options.randomId()
    return stream.send({
      $case: 'subscriptionQueryResponse',
      value: { messageIdentifier, subscriptionIdentifier, response }
    })
  }

  async #broadcast(type: string, filter: Filter | undefined, response: Response): Promise<void> {
    if (filter !== undefined) checkFunction('filter', filter)
    let backpressure: Promise<void> | undefined
    for (const [id, subscriber] of this.#subscribers) {
      const { request, query } = subscriber
      if (request.query !== type || (filter !== undefined && !filter(query ?? toReceived(request, type))))
        continue
      backpressure = this.#sendUpdate(id, subscriber, response) ?? backpressure
    }
    await backpressure
  }

  /** Sends an update or a completion, or holds it while the subscriber has no active stream. */
  #sendUpdate(id: string, subscriber: Subscriber, response: Response): Promise<void> | undefined {
    const { stream } = subscriber
    subscriber.hasUpdates = true
    if (stream.isActive) return this.send(stream, id, response)
    const payloadBytes = response.$case === 'update' ? (response.value.payload?.data.length ?? 0) : 0
    const heldBytes = (this.#heldBytes.get(stream) ?? 0) + RESPONSE_BYTES + payloadBytes
    this.#heldBytes.set(stream, heldBytes)
    if (heldBytes <= HELD_BYTES_MAX) subscriber.held?.push(response)
    else subscriber.held = undefined
    return undefined
  }
}
