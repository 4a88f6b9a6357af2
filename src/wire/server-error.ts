import { reasonOf } from '../kernel/index.js'
import type { ErrorCode } from './error-codes.js'
import type { GrpcStatus } from './grpc-status.js'

export interface ServerErrorOptions {
  readonly cause?: unknown
  /** Overrides the code's default gRPC status, for calls where clients expect a different one. */
  readonly status?: GrpcStatus
  /** The exact gRPC status description. Set it if released clients match on the text. Defaults to the code and the message. */
  readonly description?: string
}

const BRAND = Symbol.for('myelin:ServerError')

/** An expected failure with a code from the error table. The code determines both the gRPC status and the HTTP status. */
export class ServerError extends Error {
  override readonly name = 'ServerError'
  readonly status: GrpcStatus | undefined
  readonly description: string | undefined

  get [BRAND](): true {
    return true
  }

  constructor(
    readonly code: ErrorCode,
    message: string,
    options: ServerErrorOptions = {}
  ) {
    super(message, options)
    this.status = options.status
    this.description = options.description
  }
}

/** Makes `instanceof` match other copies of this class, because a plugin may bundle its own copy of the package. */
Object.defineProperty(ServerError, Symbol.hasInstance, {
  value(this: unknown, error: unknown): boolean {
    if (this !== ServerError) return Function.prototype[Symbol.hasInstance].call(this as () => void, error)
    return typeof error === 'object' && error !== null && BRAND in error
  }
})

/**
 * Creates the error for a write that has failed after it, or a part of it, may have taken effect (AXONIQ-10003). The code of `cause` would
 * tell the client that nothing was changed.
 */
export function unknownOutcomeError(what: string, cause: unknown): ServerError {
  const message = `Outcome unknown: ${what} (${reasonOf(cause)}). Check the result before you retry`
  return new ServerError('AXONIQ-10003', message, { cause })
}
