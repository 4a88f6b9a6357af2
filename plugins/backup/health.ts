import { type Clock, gauge, type HealthCheck, type MetricsSource } from '../../src/kernel/index.js'
import type { Backups } from './backups.js'

/** Component `backup` of /actuator/health. A node without a backup is UP, because another node may make the backups. */
export function backupHealth(backups: Backups, clock: Clock): HealthCheck {
  return {
    name: 'backup',
    check: () => {
      const { last, running, failed } = backups.status
      const details = {
        lastBackup: last === undefined ? 'never' : new Date(last.takenAtMs).toISOString(),
        ...(last && { ageSeconds: Math.floor((clock.now() - last.takenAtMs) / 1000) }),
        running: running !== undefined,
        ...(failed && { failure: failed.reason })
      }
      return { status: failed === undefined ? 'UP' : 'WARN', details }
    }
  }
}

export function backupMetrics(backups: Backups, clock: Clock): MetricsSource {
  return {
    *measurements() {
      const { last, running, failed } = backups.status
      yield gauge('myelin.backup.running', '1 while this node writes a backup', running ? 1 : 0)
      yield gauge('myelin.backup.failed', '1 if the last backup of this node has failed', failed ? 1 : 0)
      if (last !== undefined)
        yield gauge(
          'myelin.backup.age',
          'Age of the last complete backup of this node',
          (clock.now() - last.takenAtMs) / 1000,
          {},
          'seconds'
        )
    }
  }
}
