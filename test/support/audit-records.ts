import { createSettings } from '../../src/kernel/config/index.js'
import { createLogger } from '../../src/kernel/logging/index.js'

export interface LoggedRecord {
  readonly logger: string
  readonly message: string
  readonly outcome?: string
  readonly [field: string]: unknown
}

/** Returns the records of audited calls in a log with the format `json`. */
export function auditRecordsIn(output: string): LoggedRecord[] {
  return output
    .split('\n')
    .slice(0, -1)
    .filter(line => line.includes('"outcome":') && line.includes('"logger":"AUDIT'))
    .map(line => JSON.parse(line) as LoggedRecord)
}

/** Returns a real logger, and a function that takes the audit records which it has written since the last call. */
export function recordingLogger() {
  const lines: string[] = []
  const { logger } = createLogger(createSettings({ 'logging.format': 'json' }), {
    write: line => lines.push(line) > 0
  })
  return { logger, lines, take: () => auditRecordsIn(lines.splice(0).join('')) }
}
