import { sanitizeText } from './fields.js'
import type { LogLevel } from './level-table.js'

/** A record as pino writes it. */
export interface LogRecord {
  readonly timestamp: string
  readonly level: LogLevel
  readonly thread: string
  readonly logger: string
  readonly message: string
  readonly exception?: string
  readonly [field: string]: unknown
}

const LOGGER_WIDTH = 40
const LOGGER_LENGTH_MAX = 39

/** Formats a record in Spring Boot's layout: `2022-08-01 10:11:12.123  INFO 1 --- [main] i.a.a.AxonServer : message key=value`. */
export function formatTextLine(record: LogRecord, pid: number): string {
  const { timestamp, level, thread, logger, message, exception, ...fields } = record
  const name = abbreviateLoggerName(logger).padEnd(LOGGER_WIDTH)
  const head = `${localTime(timestamp)} ${level.padStart(5)} ${pid} --- [${thread}] ${name} :`
  // Indent every continuation line with a tab, so that text in an exception cannot pass for a record.
  const stack = exception === undefined ? '' : `\n${exception}`.replaceAll('\n', '\n\t')
  return `${head} ${sanitizeText(message)}${fieldText(fields)}${stack}\n`
}

function fieldText(fields: Readonly<Record<string, unknown>>): string {
  let text = ''
  for (const [name, value] of Object.entries(fields)) text += ` ${name}=${valueText(value)}`
  return text
}

function valueText(value: unknown): string {
  if (typeof value !== 'string') return JSON.stringify(value)
  return /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value)
}

/** Abbreviates a long logger name from the left until it fits, as in `i.a.axonserver.grpc.Gateway`. */
export function abbreviateLoggerName(logger: string): string {
  const elements = logger.split('.')
  let length = logger.length
  for (let i = 0; i < elements.length - 1 && length > LOGGER_LENGTH_MAX; i++) {
    const element = elements[i]!
    length -= element.length - 1
    elements[i] = element.slice(0, 1)
  }
  return elements.join('.').slice(-LOGGER_LENGTH_MAX)
}

function localTime(timestamp: string): string {
  const time = new Date(timestamp)
  const date = `${time.getFullYear()}-${pad(time.getMonth() + 1)}-${pad(time.getDate())}`
  return `${date} ${pad(time.getHours())}:${pad(time.getMinutes())}:${pad(time.getSeconds())}.${pad(time.getMilliseconds(), 3)}`
}

function pad(value: number, width = 2): string {
  return String(value).padStart(width, '0')
}
