/** Reads the end of a node's log in either format, and reduces each record to what cannot be a secret or a payload. */
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { defaultPlugins } from '../../../src/kernel/index.js'
import type { OwnText } from './own-text.js'
import { isSafeText, OMITTED } from './redaction.js'

const FILE_BYTES_MAX = 16 * 1024 * 1024
const RECORDS_MAX = 5000
const EXCEPTION_LINES_MAX = 100

const TEXT_RECORD = /^(\d{4}-\d\d-\d\d [\d:.]+) +([A-Z]+) \d+ --- \[[^\]]*\] (\S+) +: (.*)$/
const TEXT_FIELD = / (\w+)=((?:"(?:\\.|[^"\\])*"|[^\s"])+)/g
/** The text format abbreviates the elements of a long name. */
const OWN_LOGGER = /^io?\.a(?:xoniq)?\.a(?:xonserver)?(?:\.(.+))?$/
const EXCEPTION_TITLE = /^(?:Caused by: )?\w*(?:Error|Exception)(?: (?:AXONIQ-\d{4,5}|[A-Z][A-Z_]*))?(?=[: ])/
const STACK_FRAME = /^at (?:[\w$.<>#[\] ]+ \()?(?:file:\/\/|node:|\/)[^\s()]+:\d+:\d+\)?$/
/** In the text format, a string of digits looks like a number. These fields may hold one that comes from an event. */
const CONTENT_FIELD =
  /^id$|Id$|identifier|aggregate|key|value|tag|subject|error|reason|name|detail|type|^(stream|client|processor)$/i

interface RawRecord {
  readonly timestamp: string
  readonly level: string
  readonly logger: string
  readonly message: string
  readonly fields: readonly (readonly [string, unknown])[]
  readonly exception: string[]
}

/** Returns the last records of a log file, or of standard input if `path` is `-`. Audit records and unrecognized lines are left out. */
export async function readLogRecords(own: OwnText, path: string): Promise<string[]> {
  const start = path === '-' ? 0 : Math.max(0, (await stat(path)).size - FILE_BYTES_MAX)
  const input = path === '-' ? process.stdin : createReadStream(path, start > 0 ? { start } : {})
  let records: RawRecord[] = []
  let current: RawRecord | undefined
  for await (const line of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
    if (line.startsWith('\t')) {
      if (current !== undefined && current.exception.length < EXCEPTION_LINES_MAX)
        current.exception.push(line)
      continue
    }
    current = line.startsWith('{') ? parseJsonRecord(line) : parseTextRecord(line)
    if (current !== undefined && !current.logger.startsWith('AUDIT')) records.push(current)
    if (records.length >= 2 * RECORDS_MAX) records = records.slice(-RECORDS_MAX)
  }
  return records.slice(-RECORDS_MAX).flatMap(record => formatRedacted(own, record))
}

function parseTextRecord(line: string): RawRecord | undefined {
  const [, timestamp, level, logger, rest] = TEXT_RECORD.exec(line) ?? []
  if (rest === undefined) return undefined
  const matches = [...rest.matchAll(TEXT_FIELD)]
  const fields = matches.map(([, name, text]) => [name!, parseJson(text!) ?? text] as const)
  return {
    timestamp: timestamp!,
    level: level!,
    logger: logger!,
    message: rest.slice(0, matches[0]?.index),
    fields,
    exception: []
  }
}

function parseJsonRecord(line: string): RawRecord | undefined {
  const {
    timestamp,
    level,
    logger,
    message,
    thread: _,
    exception = '',
    ...fields
  } = (parseJson(line) ?? {}) as Record<string, string>
  if (![timestamp, level, logger, message, exception].every(value => typeof value === 'string'))
    return undefined
  return {
    timestamp: timestamp!,
    level: level!,
    logger: logger!,
    message: message!,
    fields: Object.entries(fields),
    exception: exception.split('\n')
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Returns a line for the record, and one for each exception and stack frame. The message of an exception may quote anything. */
function formatRedacted(own: OwnText, record: RawRecord): string[] {
  const { timestamp, level, logger, exception } = record
  const text = isTrusted(logger) ? redactMessage(own, record) : OMITTED
  const trace = exception.flatMap(
    line => EXCEPTION_TITLE.exec(line.trim())?.[0] ?? STACK_FRAME.exec(line.trim())?.[0] ?? []
  )
  return [`${timestamp} ${level} ${logger}: ${text}`, ...trace.map(line => `    ${line}`)]
}

/** Keeps a constant message with its fields. Any other message ends at its first inserted value, which could also pose as fields. */
function redactMessage(own: OwnText, { message, fields }: RawRecord): string {
  const isConstant = own.has(message)
  const kept = fields.filter(([name]) => isConstant || name === 'kind')
  const text = isConstant ? message : own.beginningOf(message) + OMITTED
  return text + kept.map(([name, value]) => ` ${name}=${redactField(own, name, value)}`).join('')
}

/** Other plugins may give their fields any meaning, and configuration warnings quote values. */
function isTrusted(logger: string): boolean {
  const match = OWN_LOGGER.exec(logger)
  if (match === null || match[1] === 'config') return false
  const plugin = /^p(?:lugin)?\.(.+)$/.exec(match[1] ?? '')?.[1]
  return plugin === undefined || defaultPlugins().includes(plugin)
}

function redactField(own: OwnText, name: string, value: unknown): string {
  if (typeof value === 'boolean' || (typeof value === 'number' && !CONTENT_FIELD.test(name)))
    return String(value)
  return typeof value === 'string' && name !== 'name' && isSafeText(own, value, name) ? value : OMITTED
}
