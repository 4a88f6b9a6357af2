import type { CallFailure } from './channel.js'

/** The code of a failed or lost connection, as in the Java connector. No server sends it. */
export const CONNECTION_FAILED = 'AXONIQ-3001'
/** A failed append condition has only the generic code, so it is recognized by this text, which is fixed by the protocol. */
const CONDITION_NOT_MET = 'ConsistencyConditionException: Consistency condition is not met.'

/** A failure with an error code, such as `AXONIQ-1001`. All errors of the client extend it, except `TypeError` and an abort's reason. */
export class MyelinError extends Error {
  override readonly name: string = 'MyelinError'

  constructor(
    readonly code: string,
    message: string,
    options?: { readonly cause?: unknown }
  ) {
    super(message, options)
  }
}

/** An append's condition was not met, or its sequence number was not the next one. Nothing was stored. */
export class ConflictError extends MyelinError {
  override readonly name = 'ConflictError'

  constructor(message: string, options?: { readonly cause?: unknown }) {
    super('AXONIQ-2000', message, options)
  }
}

/** An append or a command was sent, and may or may not take effect. `cause` is what interrupted it. */
export class OutcomeUnknownError extends MyelinError {
  override readonly name = 'OutcomeUnknownError'
  /** The ids of the events, or the id of the command. */
  readonly ids: readonly string[]

  constructor(message: string, options: { readonly ids?: readonly string[]; readonly cause?: unknown } = {}) {
    super(options.cause instanceof MyelinError ? options.cause.code : 'AXONIQ-10003', message, options)
    this.ids = options.ids ?? []
  }
}

/** No node could be reached, or the connection was lost. If `append` or `dispatch` throws this, it had no effect. */
export class ConnectionError extends MyelinError {
  override readonly name = 'ConnectionError'

  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(CONNECTION_FAILED, message, options)
  }
}

/** The handler of a command or a query has failed. A handler may throw this itself, to give its caller `data`. */
export class HandlerError extends MyelinError {
  override readonly name = 'HandlerError'
  readonly data: unknown

  constructor(message: string, options: { readonly data?: unknown; readonly code?: string } = {}) {
    super(options.code ?? 'AXONIQ-4002', message)
    this.data = options.data
  }
}

/** The client has been closed. */
export class ClosedError extends MyelinError {
  override readonly name = 'ClosedError'

  constructor() {
    super('AXONIQ-9500', 'The client has been closed. Create a new one')
  }
}

// Make `instanceof` match other copies of these classes, because a library or a plugin may bundle its own copy of the package.
for (const [name, type] of Object.entries({
  MyelinError,
  ConflictError,
  OutcomeUnknownError,
  ConnectionError,
  HandlerError,
  ClosedError
})) {
  const brand = Symbol.for(`myelin:client:${name}`)
  Object.defineProperty(type.prototype, brand, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, error: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this as () => void, error)
      return typeof error === 'object' && error !== null && brand in error
    }
  })
}

/** Converts the failure of a call to the error that the application sees. */
export function toError({ errorCode, description }: CallFailure): MyelinError {
  const message = description.replace(`[${errorCode}] `, '')
  if (errorCode === 'AXONIQ-0001' && message.endsWith(CONDITION_NOT_MET)) return conditionError()
  // For a subscription query, the Java connector requires this description.
  if (message === 'AXONIQ-5000') return new MyelinError(errorCode, 'No handler for the subscription query')
  if (errorCode === 'AXONIQ-2000') return new ConflictError(message)
  if (errorCode === 'AXONIQ-10003') return new OutcomeUnknownError(message)
  if (errorCode === CONNECTION_FAILED) return new ConnectionError(message)
  return new MyelinError(errorCode, message)
}

export function conditionError(): ConflictError {
  return new ConflictError(
    'An event at or after the marker matches the criteria of the append condition. Read the events again, and decide anew'
  )
}

export function hasCode(error: unknown, ...codes: readonly string[]): error is MyelinError {
  return error instanceof MyelinError && codes.includes(error.code)
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
