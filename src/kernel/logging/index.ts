export type { LogStream } from './console-output.js'
export { createLogger } from './create-logger.js'

export { LoggerControl } from './logger-control.js'
