import t from 'tap'
import type { ListedBackup } from '../../../../plugins/add-ons/backup/create/earlier-backups.js'
import {
  type RetentionPolicy,
  selectRetained
} from '../../../../plugins/add-ons/backup/create/retention-policy.js'

/** A backup that is named after its time. */
function backupAt(time: string, gaps: readonly object[] = []): ListedBackup {
  return { directory: time, header: { takenAtMs: Date.parse(`${time}Z`), gaps } } as ListedBackup
}

/** Takes a backup every 20 minutes, and prunes after each. Returns what is left. */
function thinOut(from: string, count: number, policy: RetentionPolicy): string[] {
  let backups: ListedBackup[] = []
  for (let i = 0; i < count; i++) {
    backups.unshift(backupAt(new Date(Date.parse(`${from}Z`) + i * 1_200_000).toISOString().slice(0, 16)))
    const retained = selectRetained(backups, policy)
    backups = backups.filter(({ directory }) => retained.has(directory))
  }
  return backups.map(({ directory }) => directory)
}

t.test('pruning leaves the last backup of each hour, day and month', async t => {
  t.same(thinOut('2026-01-30T00:00', 34 * 72 + 8, { keep: 3, keepHourly: 3, keepDaily: 3, keepMonthly: 3 }), [
    '2026-03-05T02:20',
    '2026-03-05T02:00',
    '2026-03-05T01:40',
    '2026-03-05T00:40',
    '2026-03-04T23:40',
    '2026-03-03T23:40',
    '2026-02-28T23:40',
    '2026-01-31T23:40'
  ])
})

t.test('days end in the time zone of the schedule', async t => {
  t.same(thinOut('2026-07-01T00:00', 80, { keep: 1, keepDaily: 2, timeZone: 'Europe/Berlin' }), [
    '2026-07-02T02:20',
    '2026-07-01T21:40'
  ])
})

t.test('a wrong time costs one period, and a stale backup none', async t => {
  const backups = [
    backupAt('2026-01-04T03:00'),
    backupAt('2027-01-01T00:00'),
    backupAt('2026-01-03T04:00', [{}]),
    ...['03', '02', '01'].map(day => backupAt(`2026-01-${day}T03:00`))
  ]
  t.same(
    [...selectRetained(backups, { keep: 1, keepDaily: 4 })],
    ['2026-01-04T03:00', '2027-01-01T00:00', '2026-01-03T03:00', '2026-01-02T03:00']
  )
})
