import { reasonOf } from '../../kernel/index.js'
import { QueryResponse } from '../../wire/generated/query.js'
import { type ErrorCode, encodeMessage, ServerError } from '../../wire/index.js'
import type { Handler } from './handler.js'

/** An error that the server returns to a caller instead of a handler's response. */
export interface MessageFailure {
  readonly code: ErrorCode
  readonly message: string
}

/** Converts a thrown error to a failure. An error without a code becomes AXONIQ-0001. */
export function failureOf(error: unknown): MessageFailure {
  return { code: error instanceof ServerError ? error.code : 'AXONIQ-0001', message: reasonOf(error) }
}

/** Returns the failure that a caller gets instead of a response that it could not have decoded (AXONIQ-0001). */
export function invalidResponseFailure({ clientId }: Handler, error: unknown): MessageFailure {
  const message = `Handler ${clientId} has processed the request, but the server refused its response. ${reasonOf(error)}`
  return { code: 'AXONIQ-0001', message }
}

/** Encodes a failure as a `CommandResponse` or a `QueryResponse`. The two messages have the same wire format. */
export function encodeErrorResponse(messageId: string, requestId: string, failure: MessageFailure): Buffer {
  return encodeMessage(QueryResponse, buildErrorResponse(messageId, requestId, failure))
}

/** Builds the response that reports a failure, for embedding in another message. */
export function buildErrorResponse(
  messageId: string,
  requestId: string,
  { code, message }: MessageFailure
): QueryResponse {
  return {
    messageIdentifier: messageId,
    errorCode: code,
    errorMessage: { message, location: 'AxonServer', details: [], errorCode: '' },
    payload: undefined,
    metaData: {},
    processingInstructions: [],
    requestIdentifier: requestId
  }
}

/** Returns the failure for an exceeded limit (AXONIQ-1900). */
export function limitExceededFailure(message: string): MessageFailure {
  return { code: 'AXONIQ-1900', message }
}

/** Returns the failure for a message that was rejected because the handler's queue is full. `name` is the message name. */
export function queueFullFailure(name: string, { clientId, queue }: Handler): MessageFailure {
  return limitExceededFailure(
    `The queue for handler ${clientId} is full (${queue.waiting} messages). Retry ${name} later.`
  )
}
