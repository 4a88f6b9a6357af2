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
import type { ServerCall } from '../../src/wire/grpc/index.js'
import {
  andThen,
  type ErrorCode,
  type InterceptedCall,
  type Interception,
  LastFields,
  type MaybePromise,
  ROUTED,
  ServerError,
  validateMessage
} from '../../src/wire/index.js'

/** Field numbers that `Command` and `QueryRequest` have in common. */
const FIELDS = { messageIdentifier: 1, name: 2 }
/** Protobuf tags that `CommandResponse` and `QueryResponse` have in common, and that of `ErrorMessage.message`. */
const ResponseTag = { errorCode: 18, errorMessage: 26, requestIdentifier: 58, message: 10 } as const
const INTERCEPTED_AS = {
  command: { hook: 'command', envelope: ROUTED.command },
  query: { hook: 'query', envelope: ROUTED.query },
  subscription_query: { hook: 'query', envelope: ROUTED.subscriptionRequest }
} as const

/** Passes one kind of request through the interceptors to its router, and counts the requests that fail on the way. */
export class RequestIntake {
  constructor(
    private readonly kind: FailedMessages['kind'],
    private readonly router: Pick<MessageRouter, 'stats'>,
    private readonly interception: Interception
  ) {}

  /**
   * Calls `route` with a `Command` or a `QueryRequest`. If an interceptor rejects the request, or it exceeds a limit, passes the error to
   * `respond` as a response, as clients expect. Any other error, such as that of a stopping node, becomes the status of the call.
   */
  submit(
    received: Buffer,
    call: ServerCall,
    intercepted: InterceptedCall | undefined,
    route: (request: Buffer, received: Buffer) => void,
    respond: (response: Buffer) => void
  ): void {
    const fail = (error: unknown, isRefusal: boolean) => {
      this.countFailure(call, received, error)
      intercepted?.compensate(error)
      if (isRefusal)
        respond(
          encodeErrorResponse(randomUUID(), peekName(received, FIELDS.messageIdentifier), failureOf(error))
        )
      else call.fail(error)
    }
    const proceed = (request: Buffer) => {
      try {
        if (!call.cancelled) route(request, received)
        else intercepted?.compensate(new Error('The caller cancelled the request before it was routed'))
      } catch (error) {
        fail(error, error instanceof ServerError && error.code === 'AXONIQ-2001')
      }
    }
    if (intercepted === undefined) {
      proceed(received)
      return
    }
    const refuse = (error: unknown) => fail(error, error instanceof ServerError)
    try {
      const request = this.intercept(received, call, intercepted)
      if (request instanceof Promise) request.then(proceed, refuse)
      else proceed(request)
    } catch (error) {
      refuse(error)
    }
  }

  /** Interceptors decode parts of a request, so they only get valid ones. The router validates their result. */
  intercept(request: Buffer, call: ServerCall, intercepted: InterceptedCall): MaybePromise<Buffer> {
    const { hook, envelope } = INTERCEPTED_AS[this.kind]
    validateMessage(request, REQUEST_SCHEMAS[this.kind])
    const edited = this.interception.inOrder(call, hook, [request], () =>
      intercepted.edit(hook, envelope, [request])
    )
    return andThen(edited, ([only]) => only!)
  }

  countFailure({ context }: ServerCall, request: Buffer, error: unknown): void {
    const name = this.kind === 'subscription_query' ? peekQueryName(request) : peekName(request, FIELDS.name)
    this.router.stats.failed(context, this.kind, name, failureOf(error))
  }
}

/** Returns the response that replaces a `CommandResponse` or `QueryResponse` on which a hook has failed. */
export function replaceWithError(response: Buffer, error: unknown): Buffer {
  return encodeErrorResponse(
    randomUUID(),
    new LastFields(response).text(ResponseTag.requestIdentifier),
    failureOf(error)
  )
}

/** Runs the request's compensations if a `CommandResponse` or `QueryResponse` reports an error. */
export function compensateIfFailed(intercepted: InterceptedCall, response: Buffer): void {
  const fields = new LastFields(response)
  const code = fields.text(ResponseTag.errorCode)
  if (code === '') return
  const message = new LastFields(fields.message(ResponseTag.errorMessage)).text(ResponseTag.message)
  intercepted.compensate(new ServerError(code as ErrorCode, message))
}
