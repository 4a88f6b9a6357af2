import { LEVELS, type LoggerControl, type MetricsSource } from '../../../src/kernel/index.js'

/** Number of log records by level, for alerts. */
export function logMeters(logging: Pick<LoggerControl, 'records' | 'droppedRecords'>): MetricsSource {
  return {
    *measurements() {
      for (const level of LEVELS) {
        if (level === 'OFF' || level === 'FATAL') continue
        const value = logging.records().get(level) ?? 0
        const tags = { level: level.toLowerCase() }
        yield { name: 'logback.events', kind: 'counter', description: 'Records logged', tags, value }
      }
      yield {
        name: 'myelin.log.dropped',
        kind: 'counter',
        description: 'Records that standard output or a file did not take',
        value: logging.droppedRecords()
      }
    }
  }
}
