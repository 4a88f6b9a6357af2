import { randomUUID } from 'node:crypto'
import { encodeErrorResponse } from '../../src/messaging/index.js'
import type { StreamCall, StreamListener, UnaryCall } from '../../src/wire/grpc/index.js'
import { type InterceptorChain, ServerError, scanCommand, scanQueryRequest } from '../../src/wire/index.js'

/**
 * Runs the interceptors on a `Command` and returns the command to route. If an interceptor rejects the command, returns undefined and sends
 * the error in a `CommandResponse`, as clients expect.
 */
export function interceptCommand(
  command: Buffer,
  call: UnaryCall,
  intercept?: InterceptorChain
): Buffer | undefined {
  try {
    return intercept?.(command, call) ?? command
  } catch (error) {
    if (!(error instanceof ServerError)) throw error
    call.reply(encodeErrorResponse(randomUUID(), scanCommand(command).messageIdentifier, error))
    return undefined
  }
}

/** Like `interceptCommand`, for a `QueryRequest`. */
export function interceptQuery(
  query: Buffer,
  call: StreamCall,
  intercept?: InterceptorChain
): Buffer | undefined {
  try {
    return intercept?.(query, call) ?? query
  } catch (error) {
    if (!(error instanceof ServerError)) throw error
    call.write(encodeErrorResponse(randomUUID(), scanQueryRequest(query).messageIdentifier, error))
    call.end()
    return undefined
  }
}

/**
 * Wraps a subscriber's call so that its requests pass through the interceptors. If an interceptor rejects a request, the wrapper throws.
 * That ends the call and cancels the subscription.
 */
export function interceptSubscription(
  subscription: Required<StreamListener>,
  call: StreamCall,
  intercept?: InterceptorChain
): StreamListener {
  if (intercept === undefined) return subscription
  return {
    onMessage: request => subscription.onMessage(intercept(request, call)),
    onHalfClose: () => subscription.onHalfClose(),
    onCancel: () => subscription.onCancel(),
    onDrain: () => subscription.onDrain()
  }
}
