import { type Clock, gauge, type HealthCheck, type MetricsSource } from '../../src/kernel/index.js'
import type { BackupService } from './backup-service.js'
import { describeGaps } from './gaps.js'

/**
 * Returns the `backup` component of /actuator/health, which is WARN if the last backup failed or is not current. A node without any backup
 * is UP, because backups may be taken on another node.
 */
export function backupHealth(backups: BackupService, clock: Clock): HealthCheck {
  return {
    name: 'backup',
    check: () => {
      const { last, running, failed } = backups.status
      const isStale = last?.current === false
      const details = {
        lastBackup: instant(last?.takenAtMs),
        ...(last && { ageSeconds: Math.floor((clock.now() - last.takenAtMs) / 1000), current: last.current }),
        ...(isStale && { gaps: describeGaps(last.gaps), lastCurrentBackup: instant(last.lastCurrentAtMs) }),
        running: running !== undefined,
        ...(failed && { failure: failed.reason })
      }
      return { status: failed !== undefined || isStale ? 'WARN' : 'UP', details }
    }
  }
}

/** Returns the `myelin.backup.*` gauges. */
export function backupMetrics(backups: BackupService, clock: Clock): MetricsSource {
  return {
    *measurements() {
      const { last, running, failed } = backups.status
      yield gauge('myelin.backup.running', '1 while this node is writing a backup', running ? 1 : 0)
      yield gauge('myelin.backup.failed', '1 if the last backup of this node failed', failed ? 1 : 0)
      yield gauge(
        'myelin.backup.stale',
        '1 if the last backup of this node is not current',
        last?.current === false ? 1 : 0
      )
      yield gauge(
        'myelin.backup.kept',
        'Number of older backups that were not pruned because they hold data that no other backup has',
        last?.kept.length ?? 0
      )
      // A stale backup must not reset the age, or it would silence alerts on this metric.
      if (last?.lastCurrentAtMs !== undefined)
        yield gauge(
          'myelin.backup.age',
          'Age of the last current backup of this node',
          (clock.now() - last.lastCurrentAtMs) / 1000,
          {},
          'seconds'
        )
    }
  }
}

function instant(atMs: number | undefined): string {
  return atMs === undefined ? 'never' : new Date(atMs).toISOString()
}
