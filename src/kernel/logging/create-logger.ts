import { pid } from 'node:process'
import { isMainThread, threadId } from 'node:worker_threads'
import { type Logger as PinoLogger, pino } from 'pino'
import { escapeControls } from '../control-characters.js'
import type { Logger, LogMethod } from '../logger.js'
import type { Settings } from '../settings.js'
import { ConsoleOutput, type LogStream } from './console-output.js'
import { sanitizeFields, sanitizeText } from './fields.js'
import { isAuditLogger, LevelTable, type LogLevel, levelRank, parseLevel } from './level-table.js'
import { type LogFiles, openLogFiles, type WarningReporter } from './log-files.js'
import type { LoggerControl } from './logger-control.js'
import { formatTextLine, type LogRecord } from './text-layout.js'

const DEFAULT_NAME = 'io.axoniq.axonserver'
const OWN_NAME = 'io.axoniq.axonserver.logging'

interface LoggerCore {
  readonly levels: LevelTable
  readonly pino: PinoLogger
}

type PinoMethod = 'trace' | 'debug' | 'info' | 'warn' | 'error'

/** Creates the root logger, which writes to `output` and to the configured log files. Also returns its `LoggerControl`. */
export function createLogger(
  settings: Settings,
  output: LogStream = process.stdout,
  cwd = process.cwd()
): LoggerControl {
  const levels = new LevelTable(configuredLevels(settings))
  const console = new ConsoleOutput(output)
  const early: Parameters<WarningReporter>[] = []
  let report: WarningReporter = (fields, message) => early.push([fields, message])
  const files = openLogFiles(settings, cwd, (fields, message) => report(fields, message))
  const records = new Map<LogLevel, number>()
  const write = writer(settings, console, files, records)
  const logger = createBoundLogger({ levels, pino: createPino(write) }, { logger: DEFAULT_NAME })
  report = logger.child({ logger: OWN_NAME }).warn
  for (const warning of early) report(...warning)
  return {
    logger,
    setLevel: (name, level) => levels.set(name, level),
    levels: () => levels.entries(),
    records: () => records,
    droppedRecords: () => console.droppedRecords + files.droppedRecords(),
    async close() {
      await console.close()
      files.close()
    }
  }
}

function* configuredLevels(settings: Settings): Iterable<readonly [string, LogLevel]> {
  for (const [name, text] of settings.map('logging.level')) {
    const level = parseLevel(text)
    if (level !== undefined) yield [name, level]
  }
}

/** Returns a function that takes a record as JSON, formats it, and writes it to the console and the log files. */
function writer(
  settings: Settings,
  console: ConsoleOutput,
  files: LogFiles,
  records: Map<LogLevel, number>
): (json: string) => void {
  const isJson = settings.string('logging.format') === 'json'
  return json => {
    const record = JSON.parse(json) as LogRecord
    records.set(record.level, (records.get(record.level) ?? 0) + 1)
    // Serialize again, because pino writes a key twice if it is both a binding and a field.
    const line = escapeControls(isJson ? `${JSON.stringify(record)}\n` : formatTextLine(record, pid))
    console.write(line)
    files.write(line, isAuditLogger(record.logger))
  }
}

/** Creates a pino logger that synchronously passes each record to `write` as JSON. */
function createPino(write: (json: string) => void): PinoLogger {
  return pino(
    {
      level: 'trace',
      base: { thread: isMainThread ? 'main' : `worker-${threadId}` },
      messageKey: 'message',
      timestamp: () => `,"timestamp":"${new Date().toISOString()}"`,
      formatters: { level: label => ({ level: label.toUpperCase() }) }
    },
    { write }
  )
}

/** Creates a logger with the given bindings. The logger caches its level, and refreshes it after any change to the level table. */
function createBoundLogger(core: LoggerCore, bindings: Readonly<Record<string, unknown>>): Logger {
  const name = sanitizeText(String(bindings.logger))
  const { logger: _, ...fields } = bindings
  // Always derive from the root logger: pino writes a field twice if both parent and child define it.
  const target = core.pino.child({ logger: name, ...sanitizeFields(fields) })
  const { levels } = core
  levels.register(name)
  let version = -1
  let rank = 0
  const method = (pinoMethod: PinoMethod): LogMethod => {
    const ownRank = levelRank(pinoMethod.toUpperCase() as LogLevel)
    return (first: object | string, message?: string) => {
      if (version !== levels.version) {
        version = levels.version
        rank = levels.rank(name)
      }
      if (ownRank < rank) return
      if (typeof first === 'string') target[pinoMethod](first)
      else target[pinoMethod](sanitizeFields(first), message ?? '')
    }
  }
  return {
    trace: method('trace'),
    debug: method('debug'),
    info: method('info'),
    warn: method('warn'),
    error: method('error'),
    child: more => createBoundLogger(core, { ...bindings, ...more })
  }
}
