import { counter, LOG_LEVELS, type LoggerControl, type MetricsSource } from '../../../src/kernel/index.js'

/** Reports the number of log records by level, for alerting. */
export function logMeters(logging: Pick<LoggerControl, 'records' | 'droppedRecords'>): MetricsSource {
  return {
    *measurements() {
      for (const level of LOG_LEVELS) {
        if (level === 'OFF' || level === 'FATAL') continue
        const value = logging.records().get(level) ?? 0
        const tags = { level: level.toLowerCase() }
        yield counter('logback.events', 'Log records written', value, tags)
      }
      const help = 'Log records dropped because standard output or the log file could not accept them'
      yield counter('myelin.log.dropped', help, logging.droppedRecords())
    }
  }
}
