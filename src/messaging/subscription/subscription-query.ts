import type { Reservation } from '../../kernel/index.js'
import type { ErrorCode, SubscriptionQueryResponseKind } from '../../wire/index.js'
import type { QueryHandler } from '../query/query-handler.js'
import type { SubscriptionCounts } from './subscription-stats.js'

/** Receives the responses to a subscription query. */
export interface Subscriber {
  /** The memory of the subscriber's call, which the subscription query is charged to. */
  readonly memory: Reservation
  /** Forwards a `SubscriptionQueryResponse`. Returns false if the subscriber's call has ended. */
  deliver(response: Buffer): boolean
  terminate(error: unknown): void
  /** Reports that no handler will send the initial result. Updates may still arrive. */
  initialResultFailed(code: ErrorCode, message: string): void
}

/** The parameters of a new subscription query. */
export interface SubscriptionDescription {
  readonly id: string
  readonly query: string
  /** The subscriber's client id. */
  readonly clientId: string
  readonly componentName: string
  /** The encoded `SubscriptionQueryRequest` that started the subscription query. */
  readonly request: Buffer
  /** The encoded `SubscriptionQuery` within `request`. */
  readonly subscriptionQuery: Buffer
  readonly subscriber: Subscriber
}

/** The state of one subscription query. It exists from the subscribe request until the subscriber goes away. */
export class SubscriptionQuery {
  /** The bytes that are charged to the subscriber. */
  heldBytes = 0
  readonly id: string
  readonly query: string
  readonly subscriptionQuery: Buffer
  readonly subscriber: Subscriber
  /** The open handlers to which this subscription query has been announced. */
  readonly handlers = new Set<QueryHandler>()
  /** The request for the initial result. Set only while the request is waiting for a handler. */
  waitingRequest: Buffer | undefined
  /** The handlers that have yet to send the initial result. */
  readonly #initialResultOwedBy = new Set<QueryHandler>()

  constructor(
    description: SubscriptionDescription,
    /** The `QueryProviderInbound` that announces this subscription query to a handler. */
    readonly subscribeMessage: Buffer,
    private readonly counts: readonly SubscriptionCounts[]
  ) {
    this.id = description.id
    this.query = description.query
    this.subscriptionQuery = description.subscriptionQuery
    this.subscriber = description.subscriber
    for (const counted of counts) {
      counted.total++
      counted.active++
    }
  }

  announce(handler: QueryHandler): void {
    this.handlers.add(handler)
    handler.write(this.subscribeMessage)
  }

  requestInitialResult(handler: QueryHandler, message: Buffer): void {
    this.#initialResultOwedBy.add(handler)
    handler.write(message)
  }

  deliver(kind: SubscriptionQueryResponseKind | undefined, response: Buffer): void {
    if (kind === 'initialResult') this.#initialResultOwedBy.clear()
    const isDelivered = this.subscriber.deliver(response)
    if (kind === 'update' && isDelivered) for (const counted of this.counts) counted.updates++
  }

  handlerClosed(handler: QueryHandler, reason: string): void {
    this.handlers.delete(handler)
    if (!this.#initialResultOwedBy.delete(handler) || this.#initialResultOwedBy.size > 0) return
    const message = `The connection to the handler was lost (${reason}) before the initial result arrived.`
    this.subscriber.initialResultFailed('AXONIQ-4001', message)
  }

  ended(): void {
    for (const counted of this.counts) counted.active--
  }
}
