import { type Reservation, retainableSlice } from '../../kernel/index.js'
import {
  type ErrorCode,
  isRejection,
  peekField,
  type SubscriptionQueryResponseKind,
  scanResponse,
  withEmbeddedMessage
} from '../../wire/index.js'
import { markStale } from '../query/consistency-gate.js'
import type { Attempt } from '../query/instance-load.js'
import type { QueryHandler } from '../query/query-handler.js'
import { wrapSubscriptionRequest } from './handler-messages.js'
import type { SubscriptionCounts } from './subscription-stats.js'

/** Field number of `SubscriptionQueryResponse.initial_result` in query.proto. */
const INITIAL_RESULT_FIELD = 3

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
  /** The encoded `SubscriptionQuery`, as a view of `request`. */
  readonly subscriptionQuery: Buffer
  readonly subscriber: Subscriber
}

/** The state of one subscription query. It exists from the subscribe request until the subscriber goes away. */
export class SubscriptionQuery {
  /** Charged to the subscriber until the handlers have been told of the end, which may be after its call has ended. */
  readonly memory: Reservation
  readonly id: string
  readonly query: string
  /** The `QueryProviderInbound` that announces this subscription query to a handler. It is the only copy of the request that is retained. */
  readonly subscribeMessage: Buffer
  /** The encoded `SubscriptionQuery`, as a view of `subscribeMessage`. */
  readonly subscriptionQuery: Buffer
  readonly subscriber: Subscriber
  /** The open handlers to which this subscription query has been announced. */
  readonly handlers = new Set<QueryHandler>()
  /** Cancels the wait that a consistency rule imposes on the initial result. */
  cancelWait: (() => void) | undefined
  /** Set if that wait has ended although no handler had caught up. */
  staleReason: string | undefined
  /** The request for the initial result. Set only while the request is waiting for a handler. */
  #waitingRequest: Buffer | undefined
  /** The handlers that have yet to send the initial result. */
  readonly #initialResultOwedBy = new Set<QueryHandler>()
  /** The requests for the initial result that the load balancer is tracking. */
  #attempts: Map<QueryHandler, Attempt> | undefined

  constructor(
    description: SubscriptionDescription,
    private readonly counts: readonly SubscriptionCounts[]
  ) {
    this.id = description.id
    this.query = description.query
    const { request, subscriptionQuery } = description
    const message = wrapSubscriptionRequest(request)
    // Avoid Node's buffer pool, because a long-lived slice would keep a whole 8 KiB block in memory.
    this.subscribeMessage = Buffer.allocUnsafeSlow(message.length)
    this.subscribeMessage.set(message)
    const start = message.length - request.length + subscriptionQuery.byteOffset - request.byteOffset
    this.subscriptionQuery = this.subscribeMessage.subarray(start, start + subscriptionQuery.length)
    this.subscriber = description.subscriber
    this.memory = this.subscriber.memory.fork()
    for (const counted of counts) {
      counted.total++
      counted.active++
    }
  }

  /** Retains a request for the initial result until there is a handler. Returns false if the subscriber has no memory for it. */
  holdRequest(request: Buffer): boolean {
    if (!this.memory.tryCharge(request.length)) return false
    this.#waitingRequest = retainableSlice(request)
    return true
  }

  /** Removes the waiting initial-result request and releases its memory. Returns it, or undefined if none is waiting. */
  takeRequest(): Buffer | undefined {
    const request = this.#waitingRequest
    this.#waitingRequest = undefined
    this.memory.release(request?.length ?? 0)
    return request
  }

  requestInitialResult(handler: QueryHandler, message: Buffer, attempt: Attempt | undefined): void {
    this.#initialResultOwedBy.add(handler)
    this.#endAttempt(handler, 'abandoned')
    if (attempt !== undefined) this.#attempts = (this.#attempts ?? new Map()).set(handler, attempt)
    handler.feed.send(this.id, message)
  }

  deliver(handler: QueryHandler, kind: SubscriptionQueryResponseKind | undefined, response: Buffer): void {
    if (kind === 'initialResult') {
      this.#initialResultOwedBy.clear()
      if (this.#attempts?.has(handler))
        this.#endAttempt(handler, isFault(peekField(response, INITIAL_RESULT_FIELD)) ? 'failed' : 'succeeded')
    }
    const isDelivered = this.subscriber.deliver(kind === 'initialResult' ? this.#marked(response) : response)
    if (kind === 'update' && isDelivered) for (const counted of this.counts) counted.updates++
  }

  /** Forgets a closed handler. Returns true if it was the last one that had yet to send the initial result. */
  removeHandler(handler: QueryHandler): boolean {
    this.handlers.delete(handler)
    this.#endAttempt(handler, 'abandoned')
    return this.#initialResultOwedBy.delete(handler) && this.#initialResultOwedBy.size === 0
  }

  ended(): void {
    this.cancelWait?.()
    this.#initialResultOwedBy.clear()
    for (const counted of this.counts) counted.active--
    for (const attempt of this.#attempts?.values() ?? []) attempt.end('abandoned')
  }

  #marked(response: Buffer): Buffer {
    if (this.staleReason === undefined) return response
    const result = markStale(peekField(response, INITIAL_RESULT_FIELD)!, this.staleReason)
    return withEmbeddedMessage(response, INITIAL_RESULT_FIELD, result)
  }

  #endAttempt(handler: QueryHandler, outcome: Parameters<Attempt['end']>[0]): void {
    this.#attempts?.get(handler)?.end(outcome)
    this.#attempts?.delete(handler)
  }
}

function isFault(result: Buffer): boolean {
  return scanResponse(result).isError && !isRejection(result)
}
