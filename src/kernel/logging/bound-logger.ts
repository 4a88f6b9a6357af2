import type { Logger as PinoLogger } from 'pino'
import type { Logger, LogMethod } from '../logger.js'
import { sanitizeFields, sanitizeText } from './fields.js'
import { type LevelTable, type LogLevel, levelRank } from './level-table.js'

export interface LoggerCore {
  readonly levels: LevelTable
  readonly pino: PinoLogger
}

type PinoMethod = 'trace' | 'debug' | 'info' | 'warn' | 'error'

/** Creates a logger with the given bindings. The logger caches its level, and refreshes it after any change to the level table. */
export function createBoundLogger(core: LoggerCore, bindings: Readonly<Record<string, unknown>>): Logger {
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
