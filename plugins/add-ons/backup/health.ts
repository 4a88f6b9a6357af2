import {
  type Clock,
  diagnostic,
  gauge,
  type HealthCheck,
  healthOf,
  type MetricsSource,
  type Problem
} from '../../../src/kernel/index.js'
import type { BackupAges } from './backup-ages.js'
import type { BackupSchedule } from './backup-schedule.js'
import type { BackupService } from './backup-service.js'
import type { ContextBackupAge } from './backup-status.js'
import { describeGaps } from './gaps.js'

export interface BackupHealthOptions {
  readonly clock: Clock
  /** myelin.backup.age-max, or 0 if the age is not checked. */
  readonly ageMsMax: number
  /** Returns whether this node stores the events of a context. */
  readonly stores?: (context: string) => boolean
  readonly schedule?: BackupSchedule | undefined
}

const SCHEDULE_PROBLEM: Problem = {
  kind: 'backupFailed',
  severity: 'degraded',
  title: 'A scheduled backup failed or was not taken',
  meaning: 'A restore may lack recent events',
  remedy: 'Fix the cause, and the node will try again by itself. To see the cause and the next attempt',
  command: ['backup', 'list']
}

const PRUNING_PROBLEM: Problem = {
  kind: 'backupFailed',
  severity: 'degraded',
  title: 'Older backups could not be removed',
  meaning: 'They take up space, and may hold erased data. The log and /actuator/health/backup show the cause',
  remedy: 'Fix the cause, and the next backup will remove them. To list them',
  command: ['backup', 'list']
}

const UNSEALED_PROBLEM: Problem = {
  kind: 'backupUnsealed',
  severity: 'degraded',
  title: 'Backups in the bucket are not sealed',
  meaning: 'They are neither encrypted nor authenticated, and a restore needs --allow-unsealed',
  remedy: 'Set myelin.backup.key and restart the node; see docs/how-to/back-up-to-a-bucket.md'
}

/**
 * Returns the `backup` component of /actuator/health. It is WARN if this node's last backup failed, is not current or could not prune, if
 * a scheduled backup was not taken, or if no node has backed up a context within the maximum age.
 */
export function backupHealth(
  backups: BackupService,
  ages: Pick<BackupAges, 'list'>,
  { clock, ageMsMax, stores = () => true, schedule }: BackupHealthOptions
): HealthCheck {
  return {
    name: 'backup',
    check: () => {
      const { last, running, failed } = backups.status
      const isStale = last?.current === false
      const overdue = overdueContexts(ages.list(), ageMsMax)
      const { nextAtMs, failure } = schedule?.status ?? {}
      const details = {
        lastBackup: instant(last?.takenAtMs),
        ...(last && { ageSeconds: Math.floor((clock.now() - last.takenAtMs) / 1000), current: last.current }),
        ...(isStale && { gaps: describeGaps(last.gaps), lastCurrentBackup: instant(last.lastCurrentAtMs) }),
        ...(overdue.length > 0 && { overdue: overdue.map(({ name }) => name) }),
        running: running !== undefined,
        ...(failed && { failure: failed.reason }),
        ...(last?.pruningFailure && { pruningFailure: last.pruningFailure }),
        ...(schedule && { nextScheduledBackup: instant(nextAtMs) }),
        ...(failure !== undefined && { scheduleFailure: failure })
      }
      const canHelp = overdue.some(({ name }) => stores(name))
      const problems = overdue.length > 0 ? [overdueProblem(backups, canHelp)] : []
      const own = failure === undefined ? lastBackupProblems(backups) : [SCHEDULE_PROBLEM]
      return healthOf([...own, ...problems, ...(schedule?.isUnsealed ? [UNSEALED_PROBLEM] : [])], details)
    }
  }
}

/** Returns the `myelin.backup.*` metrics. */
export function backupMetrics(
  backups: BackupService,
  ages: BackupAges,
  schedule?: BackupSchedule
): MetricsSource {
  return {
    *measurements() {
      const { last } = backups.status
      yield diagnostic(
        gauge(
          'myelin.backup.schedule.failing',
          '1 if the last scheduled backup of this node failed, was missed or was skipped',
          schedule?.status.failure === undefined ? 0 : 1
        )
      )
      yield diagnostic(
        gauge(
          'myelin.backup.stale',
          '1 if the last backup of this node is not current',
          last?.current === false ? 1 : 0
        )
      )
      yield gauge(
        'myelin.backup.age',
        'Time since every context last had a current backup, on any node. A context without a backup counts from its creation.',
        ages.list().reduce((oldest, { ageSeconds }) => Math.max(oldest, ageSeconds), 0),
        {},
        'seconds'
      )
    }
  }
}

/** A cluster without any backup is overdue at once. Otherwise, a new context has until the maximum age to get its first backup. */
function overdueContexts(
  contexts: readonly ContextBackupAge[],
  ageMsMax: number
): readonly ContextBackupAge[] {
  if (ageMsMax === 0) return []
  if (contexts.every(({ takenAtMs }) => takenAtMs === undefined)) return contexts
  return contexts.filter(({ ageSeconds }) => ageSeconds * 1000 > ageMsMax)
}

/** The texts name no context, because every tenant can see a finding that is not about one context. */
function lastBackupProblems(backups: BackupService): Problem[] {
  const { last, failed } = backups.status
  if (failed === undefined && last?.current !== false) return last?.pruningFailure ? [PRUNING_PROBLEM] : []
  return [
    {
      kind: 'backupFailed',
      severity: 'degraded',
      title: `The last backup ${failed ? 'failed' : 'is not current'}`,
      meaning: 'A restore may lack recent events. The log and /actuator/health/backup show the cause',
      remedy: 'Fix the cause, and create another backup',
      command: backupCommand(backups)
    }
  ]
}

/** Every node reports this problem. The finding has the command of a node that stores an overdue context, which `canHelp` indicates. */
function overdueProblem(backups: BackupService, canHelp: boolean): Problem {
  return {
    kind: 'backupOverdue',
    severity: 'degraded',
    title: 'A backup is overdue',
    meaning:
      'Some contexts have no current backup within myelin.backup.age-max, or there has never been a backup. /actuator/health/backup lists them, but needs a token if access control is on',
    remedy: 'Check the backup job, and back up each node that stores those contexts',
    command: backupCommand(backups),
    commandNode: canHelp ? backups.node : undefined,
    isClusterWide: true
  }
}

/** The directory is named after the previous backup, so that it is unused, yet the command does not change with every check. */
function backupCommand({ status, node }: BackupService): string[] {
  const previous = status.last === undefined ? 'first' : `after-${status.last.takenAtMs}`
  return ['backup', 'create', `manual-backups/${node}-${previous}`, '--stored-only']
}

function instant(atMs: number | undefined): string {
  return atMs === undefined ? 'never' : new Date(atMs).toISOString()
}
