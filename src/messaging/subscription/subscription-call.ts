import {
  SubscriptionQuery as SubscriptionQueryMessage,
  SubscriptionQueryRequest,
  SubscriptionQueryResponse
} from '../../wire/generated/query.js'
import {
  decodeMessage,
  type ErrorCode,
  encodeMessage,
  GrpcStatus,
  ServerError,
  scanEnvelope
} from '../../wire/index.js'
import type { BoundedOutput } from '../flow/bounded-output.js'
import { errorResponse } from '../handlers/error-response.js'
import type { Subscriber, SubscriptionDescription, SubscriptionQuery } from './subscription-query.js'

/** query.proto, `SubscriptionQueryRequest`, which has no instruction id. */
const FIELDS = { subscribe: 1, unsubscribe: 2, getInitialResult: 3, flowControl: 4, instructionId: 0 }

/** What a subscriber's call needs from its context. */
export interface SubscriptionHost {
  randomId(): string
  /** Throws if there is no handler or a limit is reached. */
  open(description: SubscriptionDescription): SubscriptionQuery
  close(subscription: SubscriptionQuery): void
  /** Sends a `SubscriptionQueryRequest` for the initial result to one instance of every component. */
  askInitialResult(subscription: SubscriptionQuery, request: Buffer): void
  /** The call has ended. */
  left(call: SubscriptionCall): void
}

/** A subscriber's call. Every response that is sent costs a permit, which the subscriber has granted before. */
export class SubscriptionCall implements Subscriber {
  #permits = 0
  #subscription: SubscriptionQuery | undefined
  #isEnded = false

  constructor(
    private readonly output: BoundedOutput,
    private readonly host: SubscriptionHost,
    private readonly clientId: string
  ) {}

  get permits(): number {
    return this.#permits
  }

  /** Takes a `SubscriptionQueryRequest`. An invalid request ends the call. */
  onMessage(request: Buffer): void {
    if (this.#isEnded) return
    try {
      this.#receive(request)
    } catch (error) {
      this.terminated(error)
    }
  }

  onHalfClose(): void {
    if (this.#leave()) this.output.end()
  }

  onCancel(): void {
    this.#leave()
  }

  onDrain(): void {
    this.output.caughtUp()
  }

  /** Ends the call if the subscriber has not granted a permit in time or does not read. */
  deliver(response: Buffer): boolean {
    if (this.#isEnded) return false
    if (this.#permits === 0) {
      this.#cutOff('it has granted no permits for more responses. Grant more, or read faster.')
      return false
    }
    if (this.output.isFull) {
      this.#cutOff('it does not read its responses.')
      return false
    }
    this.#permits--
    this.output.write(response)
    return true
  }

  initialResultFailed(code: ErrorCode, message: string): void {
    const id = this.#subscription?.id
    if (id === undefined) return
    const value = errorResponse(this.host.randomId(), id, { code, message })
    this.deliver(
      encodeMessage(SubscriptionQueryResponse, {
        messageIdentifier: this.host.randomId(),
        subscriptionIdentifier: id,
        response: { $case: 'initialResult', value }
      })
    )
  }

  terminated(error: unknown): void {
    if (this.#leave()) this.output.fail(error)
  }

  #receive(request: Buffer): void {
    const { field, start, end } = scanEnvelope(request, FIELDS.instructionId)
    const subscriptionQuery = request.subarray(start, end)
    switch (field) {
      case FIELDS.flowControl:
        this.#addPermits(decodeMessage(SubscriptionQueryMessage, subscriptionQuery).numberOfPermits)
        break
      case FIELDS.subscribe:
        this.#subscribe(request, start, end)
        break
      case FIELDS.getInitialResult:
        this.#askInitialResult(request)
        break
      case FIELDS.unsubscribe:
        this.#unsubscribe()
        break
    }
  }

  /** Ignores the request while the call already has a subscription query. */
  #subscribe(received: Buffer, start: number, end: number): void {
    if (this.#subscription !== undefined) return
    checkRequest(received)
    // Copied, because these bytes are a slice of a larger receive buffer and would keep all of it in memory during the subscription.
    const request = Buffer.from(received)
    const subscriptionQuery = request.subarray(start, end)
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
    // During `open` a handler may have sent more responses than there were permits, which ended the call.
    if (this.#isEnded) this.host.close(subscription)
    else this.#subscription = subscription
  }

  #askInitialResult(request: Buffer): void {
    checkRequest(request)
    if (this.#subscription === undefined) {
      const message = 'The initial result was requested before the subscription. Send subscribe first.'
      throw new ServerError('AXONIQ-0001', message)
    }
    this.host.askInitialResult(this.#subscription, request)
  }

  #unsubscribe(): void {
    const subscription = this.#subscription
    this.#subscription = undefined
    if (subscription !== undefined) this.host.close(subscription)
  }

  #addPermits(permits: number): void {
    if (permits > 0) this.#permits = Math.min(this.#permits + permits, Number.MAX_SAFE_INTEGER)
  }

  #cutOff(reason: string): void {
    const query = this.#subscription?.query ?? ''
    const message = `The subscription query ${query} was cancelled, because the subscriber is too slow: ${reason}`
    this.terminated(new ServerError('AXONIQ-0001', message, { status: GrpcStatus.CANCELLED }))
  }

  /** False: the call had already ended. */
  #leave(): boolean {
    if (this.#isEnded) return false
    this.#isEnded = true
    this.#unsubscribe()
    this.host.left(this)
    return true
  }
}

/** Throws if the request is malformed, because handlers and other nodes get it unchanged. */
function checkRequest(request: Buffer): void {
  decodeMessage(SubscriptionQueryRequest, request)
}
