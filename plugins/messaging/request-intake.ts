import { randomUUID } from 'node:crypto'
import {
  encodeErrorResponse,
  type FailedMessages,
  failureOf,
  type MessageRouter,
  peekName,
  peekQueryName,
  REQUEST_SCHEMAS
} from '../../src/messaging/index.js'
import type { ServerCall, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { type InterceptorChain, ServerError, validateMessage } from '../../src/wire/index.js'

/** Field numbers that `Command` and `QueryRequest` have in common. */
const FIELDS = { messageIdentifier: 1, name: 2 }

/** Passes one kind of request through the interceptors to its router, and counts the requests that fail on the way. */
export class RequestIntake {
  constructor(
    private readonly kind: FailedMessages['kind'],
    private readonly router: Pick<MessageRouter, 'stats'>,
    private readonly interceptors: InterceptorChain | undefined
  ) {}

  /**
   * Calls `route` with a `Command` or a `QueryRequest`. If an interceptor rejects the request, or it exceeds a limit, returns the error as
   * a response, as clients expect. Throws any other error, such as that of a stopping node, which must become the status of the call.
   */
  submit(received: Buffer, call: ServerCall, route: (request: Buffer) => void): Buffer | undefined {
    let isIntercepted = false
    try {
      const request = this.#intercept(received, call)
      isIntercepted = true
      route(request)
      return undefined
    } catch (error) {
      const failure = failureOf(error)
      this.router.stats.failed(call.context, this.kind, peekName(received, FIELDS.name), failure)
      if (!(error instanceof ServerError) || (isIntercepted && error.code !== 'AXONIQ-2001')) throw error
      return encodeErrorResponse(randomUUID(), peekName(received, FIELDS.messageIdentifier), failure)
    }
  }

  /** Wraps a subscriber's call. If an interceptor rejects a request, the wrapper throws, which ends the call and the subscription. */
  wrap(subscription: Required<Omit<StreamListener, 'onOversize'>>, call: StreamCall): StreamListener {
    if (this.interceptors === undefined) return subscription
    return {
      onMessage: request => {
        try {
          subscription.onMessage(this.#intercept(request, call))
        } catch (error) {
          this.router.stats.failed(call.context, this.kind, peekQueryName(request), failureOf(error))
          throw error
        }
      },
      onHalfClose: () => subscription.onHalfClose(),
      onCancel: () => subscription.onCancel(),
      onDrain: () => subscription.onDrain()
    }
  }

  /** Interceptors decode parts of a request, so they only get valid ones. The router validates their result. */
  #intercept(request: Buffer, call: ServerCall): Buffer {
    if (this.interceptors === undefined) return request
    validateMessage(request, REQUEST_SCHEMAS[this.kind])
    return this.interceptors(request, call)
  }
}
