import { ERROR_CODES, type ErrorCode } from '../error-codes.js'
import type { GrpcStatus } from '../grpc-status.js'
import { ServerError } from '../server-error.js'

/** The trailer from which clients read the error code. They ignore the code in the status description. */
export const ERROR_CODE_TRAILER = 'AxonIQ-ErrorCode'

/** Trailers count toward the client's header limit (8 KiB by default), and a percent-encoded character takes up to nine bytes. */
const DESCRIPTION_CHARACTERS_MAX = 700

export interface CallStatus {
  readonly status: GrpcStatus
  readonly description: string
  readonly errorCode: ErrorCode
}

/** An error in the gRPC layer rather than in a service. It ends the call with a gRPC status but no AXONIQ code. */
export class GrpcStatusError extends Error {
  override readonly name = 'GrpcStatusError'

  constructor(
    readonly status: GrpcStatus,
    message: string
  ) {
    super(message)
  }
}

/** Converts an error to a call's final status. Any error that is not a `ServerError`, even a malformed message, becomes AXONIQ-0001. */
export function toCallStatus(error: unknown): CallStatus {
  const errorCode = error instanceof ServerError ? error.code : 'AXONIQ-0001'
  const message = error instanceof Error ? error.message : String(error)
  const { status, description } = error instanceof ServerError ? error : {}
  const text = error instanceof ServerError ? `[${errorCode}] ${message}` : message
  return {
    status: status ?? ERROR_CODES[errorCode].grpcStatus,
    description: truncateDescription(description ?? text),
    errorCode
  }
}

/** Creates the error that ends an endless stream when this node stops serving it. Its status, UNAVAILABLE, makes clients reopen it. */
export function streamClosedError(): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    'This node no longer serves the stream, because the node is stopping or the context has left it. Reopen the stream from where it ended'
  )
}

/** Creates the error for a read whose unsent responses were discarded after an erasure. Its status, too, makes clients reopen a stream. */
export function contentErasedError(): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    'Data in this context was erased or transformed while responses were waiting to be sent, so they were discarded. Reopen the stream from where it ended, or repeat the read or the search'
  )
}

/** Truncates the text to fit in the trailers. Also replaces lone surrogates, which can come from the truncation or from a handler. */
function truncateDescription(text: string): string {
  const short =
    text.length <= DESCRIPTION_CHARACTERS_MAX ? text : `${text.slice(0, DESCRIPTION_CHARACTERS_MAX - 1)}…`
  return Buffer.from(short).toString()
}
