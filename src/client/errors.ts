import { types } from 'node:util'
import type { CallFailure } from './channel.js'
import { checkInteger, checkName, checkObject } from './check.js'

/** The code of a failed or lost connection, as in the Java connector. No server sends it. */
export const CONNECTION_FAILED = 'AXONIQ-3001'
/** A failed append condition has only the generic code, so it is recognized by this text, which is fixed by the protocol. */
const CONDITION_NOT_MET = 'ConsistencyConditionException: Consistency condition is not met.'
/** The codes which say that a node or a handler is missing, overloaded or too slow, or that storage is failing. */
const OUTAGE_CODE = /^AXONIQ-(1100|1400|1500|1900|2011|2100|400[0-3]|500[026]|6000|9100)$/
/** The codes with which the server reports that an interceptor has refused a message. */
const REFUSAL_CODE = /^AXONIQ-(300[45]|4004|500[45])$/
/** The HTTP caller causes these errors: a misused idempotency key, and a duplicate command. */
const STATUS_CODES: Readonly<Record<string, number>> = { 'AXONIQ-2010': 422, 'AXONIQ-4005': 409 }

/** A failure with an error code, such as `AXONIQ-1001`. All errors of the client extend it, except `TypeError` and an abort's reason. */
export class MyelinError extends Error {
  override readonly name: string = 'MyelinError'
  /** The HTTP status for a request that fails with this error. Fastify, Express and Koa respond with it. */
  readonly statusCode: number

  constructor(
    readonly code: string,
    message: string,
    options?: { readonly cause?: unknown }
  ) {
    super(message, options)
    this.statusCode = STATUS_CODES[code] ?? 500
  }
}

/**
 * A refusal for a reason of the domain, such as `new Rejection('OUT_OF_STOCK', { left })`. If a handler throws it, its caller gets an equal
 * one. `data` is a JSON value. `message` defaults to the code, and `statusCode`, from 400 to 499, to 422.
 */
export class Rejection extends MyelinError {
  override readonly name = 'Rejection'
  override readonly statusCode: number
  /** Lets Koa send the message, and keeps it from logging the error. */
  readonly expose = true

  constructor(
    code: string,
    readonly data?: unknown,
    options: { readonly message?: string | undefined; readonly statusCode?: number | undefined } = {}
  ) {
    super(checkName('code', code), checkObject('options', options, ['message', 'statusCode']).message ?? code)
    this.statusCode = checkInteger('statusCode', options.statusCode ?? 422, 400, 499)
  }
}

/** An outage: a node or a handler is missing, overloaded or too slow. The call had no effect, unless this is an `OutcomeUnknownError`. */
export class UnavailableError extends MyelinError {
  override readonly name: string = 'UnavailableError'
  override readonly statusCode = 503

  constructor(message: string, options: { readonly code?: string; readonly cause?: unknown } = {}) {
    super(options.code ?? 'AXONIQ-0001', message, options)
  }
}

/** An append's condition was not met, or its sequence number was not the next one. Nothing was stored. */
export class ConflictError extends MyelinError {
  override readonly name = 'ConflictError'
  override readonly statusCode = 409

  constructor(message: string, options?: { readonly cause?: unknown }) {
    super('AXONIQ-2000', message, options)
  }
}

/** An append or a command was sent, and may or may not take effect. `cause` is what interrupted it. */
export class OutcomeUnknownError extends UnavailableError {
  override readonly name = 'OutcomeUnknownError'
  /** The ids of the events, or the id of the command. */
  readonly ids: readonly string[]

  constructor(message: string, options: { readonly ids?: readonly string[]; readonly cause?: unknown } = {}) {
    super(message, {
      ...options,
      code: options.cause instanceof MyelinError ? options.cause.code : 'AXONIQ-10003'
    })
    this.ids = options.ids ?? []
  }
}

/** No node could be reached, or the connection was lost. If `append` or `dispatch` throws this, it had no effect. */
export class ConnectionError extends UnavailableError {
  override readonly name = 'ConnectionError'

  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(message, { ...options, code: CONNECTION_FAILED })
  }
}

/** A handler has thrown something other than a rejection or an outage, which usually is a bug. `data` has the details of a Java exception. */
export class HandlerError extends MyelinError {
  override readonly name = 'HandlerError'
  /** AXONIQ-4004 means that the handler has run into a conflict. */
  override readonly statusCode = this.code === 'AXONIQ-4004' ? 409 : 500
  readonly data: unknown

  constructor(
    message: string,
    options: { readonly data?: unknown; readonly code?: string; readonly cause?: unknown } = {}
  ) {
    super(options.code ?? 'AXONIQ-4002', message, options)
    this.data = options.data
  }
}

/** The client has been closed. */
export class ClosedError extends MyelinError {
  override readonly name = 'ClosedError'
  override readonly statusCode = 503

  constructor() {
    super('AXONIQ-9500', 'The client has been closed. Create a new one')
  }
}

/** An event was written by a newer release of the application. The fault lies with this instance, not with the event. */
export class NewerVersionError extends TypeError {}

// Make `instanceof` match other copies of these classes, because a library or a plugin may bundle its own copy of the package.
for (const [name, type] of Object.entries({
  MyelinError,
  Rejection,
  UnavailableError,
  ConflictError,
  OutcomeUnknownError,
  ConnectionError,
  HandlerError,
  ClosedError,
  NewerVersionError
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
  if (message === 'AXONIQ-5000') return serverError(errorCode, 'No handler for the subscription query')
  if (errorCode === 'AXONIQ-2000') return new ConflictError(message)
  if (errorCode === 'AXONIQ-10003') return new OutcomeUnknownError(message)
  if (errorCode === CONNECTION_FAILED) return new ConnectionError(message)
  return serverError(errorCode, message)
}

export function serverError(code: string, message: string): MyelinError {
  if (OUTAGE_CODE.test(code)) return new UnavailableError(message, { code })
  if (!REFUSAL_CODE.test(code)) return new MyelinError(code, message)
  // This is how `InterceptedCall` words a `Rejection` that a hook has thrown.
  const [, ownCode = code, reason = message] = /^Rejected with code (.+?): (.*)/s.exec(message) ?? []
  return new Rejection(ownCode, undefined, { message: reason, statusCode: 400 })
}

export function conditionError(): ConflictError {
  return new ConflictError(
    'An event at or after the marker matches the criteria of the append condition. Read the events again, and decide anew'
  )
}

export function hasCode(error: unknown, ...codes: readonly string[]): error is MyelinError {
  return error instanceof MyelinError && codes.includes(error.code) && !(error instanceof Rejection)
}

export function reasonOf(error: unknown): string {
  // In Jest, an error may come from another realm.
  // A failure to connect to a host with several addresses has only a code.
  return error instanceof Error || types.isNativeError(error)
    ? error.message || String(Object(error).code ?? '')
    : String(error)
}
