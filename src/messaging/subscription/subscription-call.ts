import type { Reservation } from '../../kernel/index.js'
import {
  SubscriptionQuery as SubscriptionQueryMessage,
  SubscriptionQueryResponse
} from '../../wire/generated/query.js'
import {
  decodeMessage,
  type ErrorCode,
  encodeMessage,
  GrpcStatus,
  ServerError,
  scanEnvelope,
  validateMessage
} from '../../wire/index.js'
import type { BoundedOutput } from '../flow/bounded-output.js'
import { buildErrorResponse, failureOf, type MessageFailure } from '../handlers/error-response.js'
import { REQUEST_SCHEMAS } from '../handlers/message-checks.js'
import { peekQueryName } from './handler-messages.js'
import type { Subscriber, SubscriptionDescription, SubscriptionQuery } from './subscription-query.js'

/** Field numbers of `SubscriptionQueryRequest` in query.proto. That message has no instruction id field. */
const FIELDS = { subscribe: 1, unsubscribe: 2, getInitialResult: 3, flowControl: 4, instructionId: 0 }

/** The operations that a subscriber's call needs from `Subscriptions`. */
export interface SubscriptionHost {
  randomId(): string
  /** Starts a subscription query. Throws if it has no handler or a limit is reached. */
  open(description: SubscriptionDescription): SubscriptionQuery
  close(subscription: SubscriptionQuery): void
  /** Sends a `SubscriptionQueryRequest` for the initial result to one instance of every component. */
  requestInitialResult(subscription: SubscriptionQuery, request: Buffer): void
  /** Called when the server has generated an error for a subscription query with the name `query`. */
  failed(query: string, failure: MessageFailure): void
  /** Called when the call has ended. */
  callEnded(call: SubscriptionCall): void
}

/** A subscriber's `Subscription` call. Each response uses up one of the permits that the subscriber has granted. */
export class SubscriptionCall implements Subscriber {
  #permits = 0
  #subscription: SubscriptionQuery | undefined
  #isEnded = false

  constructor(
    private readonly output: BoundedOutput,
    private readonly host: SubscriptionHost,
    private readonly clientId: string
  ) {}

  get memory(): Reservation {
    return this.output.out.memory
  }

  get permits(): number {
    return this.#permits
  }

  /** Processes a `SubscriptionQueryRequest`. An invalid request ends the call. */
  onMessage(request: Buffer): void {
    if (this.#isEnded) return
    try {
      this.#receive(request)
    } catch (error) {
      this.host.failed(this.#subscription?.query ?? peekQueryName(request), failureOf(error))
      this.terminate(error)
    }
  }

  onHalfClose(): void {
    if (this.#finish()) this.output.out.end()
  }

  onCancel(): void {
    this.#finish()
  }

  onDrain(): void {
    this.output.drained()
  }

  /** Forwards a response. Ends the call and returns false if the subscriber has run out of permits or is not reading. */
  deliver(response: Buffer): boolean {
    if (this.#isEnded) return false
    if (this.#permits === 0) {
      this.#terminateSlowSubscriber(
        'AXONIQ-0001',
        'it has run out of permits. Grant more permits, or consume updates faster.'
      )
      return false
    }
    if (this.output.isFull) {
      this.#terminateSlowSubscriber('AXONIQ-1900', `it is not reading its responses. ${this.output.refuse()}`)
      return false
    }
    this.#permits--
    this.output.write(response)
    return true
  }

  initialResultFailed(code: ErrorCode, message: string): void {
    if (this.#subscription === undefined) return
    const { id, query } = this.#subscription
    this.host.failed(query, { code, message })
    const value = buildErrorResponse(this.host.randomId(), id, { code, message })
    this.deliver(
      encodeMessage(SubscriptionQueryResponse, {
        messageIdentifier: this.host.randomId(),
        subscriptionIdentifier: id,
        response: { $case: 'initialResult', value }
      })
    )
  }

  terminate(error: unknown): void {
    if (this.#finish()) this.output.out.fail(error)
  }

  #receive(request: Buffer): void {
    // Handlers and other nodes receive the request unchanged.
    validateMessage(request, REQUEST_SCHEMAS.subscription_query)
    const { field, start, end } = scanEnvelope(request, FIELDS.instructionId)
    const subscriptionQuery = request.subarray(start, end)
    switch (field) {
      case FIELDS.flowControl:
        this.#addPermits(decodeMessage(SubscriptionQueryMessage, subscriptionQuery).numberOfPermits)
        break
      case FIELDS.subscribe:
        this.#subscribe(request, subscriptionQuery)
        break
      case FIELDS.getInitialResult:
        this.#requestInitialResult(request)
        break
      case FIELDS.unsubscribe:
        this.#unsubscribe()
        break
    }
  }

  /** Starts a subscription query, unless the call already has one. */
  #subscribe(request: Buffer, subscriptionQuery: Buffer): void {
    if (this.#subscription !== undefined) return
    const message = decodeMessage(SubscriptionQueryMessage, subscriptionQuery)
    this.#addPermits(message.numberOfPermits)
    const subscription = this.host.open({
      id: message.subscriptionIdentifier,
      query: message.queryRequest?.query ?? '',
      clientId: message.queryRequest?.clientId || this.clientId,
      componentName: message.queryRequest?.componentName ?? '',
      request,
      subscriptionQuery,
      subscriber: this
    })
    // The call may have ended during `open`, if a handler's responses used up the subscriber's permits.
    if (this.#isEnded) this.host.close(subscription)
    else this.#subscription = subscription
  }

  #requestInitialResult(request: Buffer): void {
    if (this.#subscription === undefined) {
      const message = 'The initial result was requested before subscribing. Send a subscribe request first.'
      throw new ServerError('AXONIQ-0001', message)
    }
    this.host.requestInitialResult(this.#subscription, request)
  }

  #unsubscribe(): void {
    const subscription = this.#subscription
    this.#subscription = undefined
    if (subscription !== undefined) this.host.close(subscription)
  }

  #addPermits(permits: number): void {
    if (permits > 0) this.#permits = Math.min(this.#permits + permits, Number.MAX_SAFE_INTEGER)
  }

  #terminateSlowSubscriber(code: ErrorCode, reason: string): void {
    const query = this.#subscription?.query ?? ''
    const message = `Subscription query ${query} was cancelled, because the subscriber is too slow: ${reason}`
    this.host.failed(query, { code, message })
    this.terminate(new ServerError(code, message, { status: GrpcStatus.CANCELLED }))
  }

  /** Unsubscribes and marks the call as ended. Returns false if it had already ended. */
  #finish(): boolean {
    if (this.#isEnded) return false
    this.#isEnded = true
    this.#unsubscribe()
    this.host.callEnded(this)
    return true
  }
}
