import type { ErrorCode } from './error-codes.js'
import type { GrpcStatus } from './grpc-status.js'

export interface ServerErrorOptions {
  readonly cause?: unknown
  /** Replaces the gRPC status of the code, for calls that clients expect to end with another one. */
  readonly status?: GrpcStatus
  /** The exact description of the gRPC status, where released clients compare it. Undefined: code and message. */
  readonly description?: string
}

const BRAND = Symbol.for('myelin:ServerError')

/** An expected failure with a code of the error table; mapped to gRPC and HTTP in one place each. */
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

/** `instanceof` also accepts errors of other copies of this class: a plugin may bring its own copy of the package. */
Object.defineProperty(ServerError, Symbol.hasInstance, {
  value(this: unknown, error: unknown): boolean {
    if (this !== ServerError) return Function.prototype[Symbol.hasInstance].call(this as () => void, error)
    return typeof error === 'object' && error !== null && BRAND in error
  }
})
