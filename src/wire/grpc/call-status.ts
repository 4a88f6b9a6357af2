import { ERROR_CODES, type ErrorCode } from '../error-codes.js'
import type { GrpcStatus } from '../grpc-status.js'
import { ServerError } from '../server-error.js'

/** The trailer from which clients read the code; they ignore the one in the description. */
export const ERROR_CODE_TRAILER = 'AxonIQ-ErrorCode'

/** Trailers share the client's header limit, 8 KiB by default, and one character may take nine bytes on the wire. */
const DESCRIPTION_CHARACTERS_MAX = 700

export interface CallStatus {
  readonly status: GrpcStatus
  readonly description: string
  readonly errorCode: ErrorCode
}

/** The status with which an error ends a call. Malformed messages get AXONIQ-0001, because the table has no code for them. */
export function statusOf(error: unknown): CallStatus {
  const errorCode = error instanceof ServerError ? error.code : 'AXONIQ-0001'
  const message = error instanceof Error ? error.message : String(error)
  const { status, description } = error instanceof ServerError ? error : {}
  const text = error instanceof ServerError ? `[${errorCode}] ${message}` : message
  return {
    status: status ?? ERROR_CODES[errorCode].grpcStatus,
    description: sendable(description ?? text),
    errorCode
  }
}

/** Shortens the text for the trailers. Replaces halves of surrogate pairs, which the cut or a handler may leave. */
function sendable(text: string): string {
  const short =
    text.length <= DESCRIPTION_CHARACTERS_MAX ? text : `${text.slice(0, DESCRIPTION_CHARACTERS_MAX - 1)}…`
  return Buffer.from(short).toString()
}
