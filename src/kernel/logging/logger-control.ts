import { token } from '../di/token.js'
import type { Logger } from '../logger.js'
import type { LoggerLevel, LogLevel } from './level-table.js'

/** Lets operators change log levels and read logging statistics at runtime. */
export interface LoggerControl {
  readonly logger: Logger
  /**
   * Sets the level of a logger, or clears it if `level` is undefined. Descendants inherit the level unless they have their own. Returns
   * false if too many loggers already have a level, or if the change would turn down the audit log.
   */
  setLevel(name: string, level: LogLevel | undefined): boolean
  /** Returns the levels of all configured and known loggers by name, `ROOT` first. */
  levels(): ReadonlyMap<string, LoggerLevel>
  /** Returns the number of records logged since startup, by level. */
  records(): ReadonlyMap<LogLevel, number>
  /** Returns the number of records dropped because standard output or a file could not be written. */
  droppedRecords(): number
  /** Flushes buffered records and closes the files. */
  close(): Promise<void>
}

export const LoggerControl = token<LoggerControl>('kernel/LoggerControl@1')
