import type { SerializedObject } from '../../wire/generated/common.js'
import type { SubscriptionQuery, SubscriptionQueryResponse } from '../../wire/generated/query.js'
import type { Session } from '../calls/session.js'
import { checkFunction } from '../check.js'
import { toReceived } from '../messages.js'
import type { ReceivedMessage } from '../types.js'
import { toErrorMessage } from './replies.js'

type Filter = (query: ReceivedMessage) => boolean
type Response = NonNullable<SubscriptionQueryResponse['response']>

/** What `Subscribers` needs from a `HandlerStream`. */
interface Stream {
  readonly isActive: boolean
  send(request: {
    $case: 'subscriptionQueryResponse'
    value: SubscriptionQueryResponse
  }): Promise<void> | undefined
}

interface Subscriber {
  readonly query: ReceivedMessage
  readonly stream: Stream
  /** Whether anything has been emitted for it. Whatever was emitted around the loss of its stream may not have arrived. */
  hasUpdates: boolean
}

/** The subscription queries that the server has announced to a client's handlers. The server bounds their number. */
export class Subscribers {
  readonly #subscribers = new Map<string, Subscriber>()

  constructor(private readonly session: Session) {}

  /** The server announces the open subscription queries again on each new stream, but does not notify their subscribers. */
  add(stream: Stream, { subscriptionIdentifier: id, queryRequest }: SubscriptionQuery): void {
    if (queryRequest === undefined) return
    const earlier = this.#subscribers.get(id)
    this.#subscribers.set(id, {
      query: toReceived(queryRequest, queryRequest.query),
      stream,
      hasUpdates: false
    })
    if (earlier === undefined || earlier.stream === stream || !earlier.hasUpdates) return
    const { clientId, name: componentName } = this.session.options
    const errorCode = 'AXONIQ-4001'
    const errorMessage = toErrorMessage(
      this.session,
      errorCode,
      'The handler has reconnected, so updates may have been lost'
    )
    void this.send(stream, id, {
      $case: 'completeExceptionally',
      value: { clientId, componentName, errorCode, errorMessage }
    })
  }

  remove({ subscriptionIdentifier }: SubscriptionQuery): void {
    this.#subscribers.delete(subscriptionIdentifier)
  }

  /** Forgets the subscribers of earlier streams. Those of this stream are retained, to be recognized on the next one. */
  streamEnded(ended: Stream): void {
    // A stream that was announced nothing may have failed before it could be.
    if (!Array.from(this.#subscribers.values()).some(({ stream }) => stream === ended)) return
    for (const [id, { stream }] of this.#subscribers)
      if (stream !== ended && !stream.isActive) this.#subscribers.delete(id)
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

  async #broadcast(type: string, filter: Filter = () => true, response: Response): Promise<void> {
    checkFunction('filter', filter)
    let backpressure: Promise<void> | undefined
    for (const [id, subscriber] of this.#subscribers) {
      if (subscriber.query.type !== type || !filter(subscriber.query)) continue
      subscriber.hasUpdates = true
      if (subscriber.stream.isActive) backpressure = this.send(subscriber.stream, id, response)
    }
    await backpressure
  }
}
