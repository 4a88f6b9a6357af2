import { token } from './di/token.js'

export interface LogMethod {
  (fields: object, message: string): void
  (message: string): void
}

/** A structured logger. Use a constant message and put data in the fields. Never log payloads, secrets or quotes (see `withoutMessage`). */
export interface Logger {
  readonly trace: LogMethod
  readonly debug: LogMethod
  readonly info: LogMethod
  readonly warn: LogMethod
  readonly error: LogMethod
  /** Returns a child logger. `logger` sets its name (`io.axoniq.axonserver.grpc`); all other bindings become fields of each record. */
  child(bindings: { readonly logger?: string; readonly [key: string]: unknown }): Logger
}

export const Logger = token<Logger>('kernel/Logger@1')

const silent: LogMethod = () => {}

/** A logger that discards everything, for tests and tools. */
export const silentLogger: Logger = {
  trace: silent,
  debug: silent,
  info: silent,
  warn: silent,
  error: silent,
  child: () => silentLogger
}
