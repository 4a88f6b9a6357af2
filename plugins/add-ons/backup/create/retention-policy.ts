import type { ListedBackup } from './earlier-backups.js'

export interface RetentionPolicy {
  /** Number of most recent backups that are always retained, including the new backup. */
  readonly keep: number
  /** For this many hours, days and months that have a current backup, the last one is retained too. */
  readonly keepHourly?: number | undefined
  readonly keepDaily?: number | undefined
  readonly keepMonthly?: number | undefined
  /** The IANA time zone in which days and months begin. */
  readonly timeZone?: string | undefined
  /** Whether a backup may be removed even if it holds the last copy of events that retention has deleted. */
  readonly pruneExpired?: boolean | undefined
}

/** The length of the part of `YYYY-MM-DD HH` that names each period. */
const PERIODS = [
  ['keepHourly', 13],
  ['keepDaily', 10],
  ['keepMonthly', 7]
] as const

/**
 * Returns the directories of the backups that a policy retains. `backups` is ordered newest first. Periods are counted in that order, and not
 * back from the present. So a wrong time costs one period at most, and nothing expires while no backups are taken.
 */
export function selectRetained(backups: readonly ListedBackup[], policy: RetentionPolicy): Set<string> {
  const retained = new Set(backups.slice(0, policy.keep).map(({ directory }) => directory))
  if (PERIODS.every(([rule]) => !policy[rule])) return retained
  const hourOf = hourFormat(policy.timeZone)
  const current = backups.filter(({ header }) => header.gaps.length === 0)
  const hours = current.map(({ header }) => hourOf(header.takenAtMs))
  for (const [rule, length] of PERIODS) {
    const periods = new Set<string>()
    for (const [i, hour] of hours.entries()) {
      if (periods.size >= (policy[rule] ?? 0)) break
      if (periods.size < periods.add(hour.slice(0, length)).size) retained.add(current[i]!.directory)
    }
  }
  return retained
}

function hourFormat(timeZone = 'UTC'): (atMs: number) => string {
  // This spares the process from loading the time zone data.
  if (timeZone === 'UTC') return atMs => new Date(atMs).toISOString()
  // Sweden writes dates as ISO 8601 does.
  return new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' }).format
}
