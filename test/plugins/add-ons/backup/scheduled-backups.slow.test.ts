import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import {
  BackupSchedule,
  CATCH_UP_DELAY_MS,
  parseSchedule,
  RETRY_DELAY_MS
} from '../../../../plugins/add-ons/backup/backup-schedule.js'
import type { BackupReport, BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import { writeFile } from '../../../../plugins/add-ons/backup/files.js'
import { checkServerConfiguration } from '../../../../src/kernel/check-server.js'
import { silentLogger } from '../../../../src/kernel/index.js'
import { ManualClock } from '../../../../src/kernel/manual-clock.js'
import { FaultyFileSystem } from '../../../../src/storage/testing.js'
import { createNodes } from '../../../cluster/memory/memory-nodes.js'
import { verifyDirectory } from './directory-backups.js'
import { BackupVolume } from './memory-backups.js'

const HOUR_MS = 3_600_000
const MIDNIGHT_MS = Date.UTC(2026, 0, 1)

/** A node with a daily backup at 03:00. The test decides when and how each backup ends. */
class ScheduledNode {
  readonly fs = new FaultyFileSystem({ seed: 1 })
  readonly runs: { request: BackupRequest; succeed(): void; fail(error: Error): void }[] = []
  timeZone = 'UTC'
  bucket: { destination?: string; hasChosenSealing: boolean } = { hasChosenSealing: false }
  schedule!: BackupSchedule
  #clock!: ManualClock

  /** Starts a new process, at a time in hours since midnight. The previous one is abandoned, as in a crash. */
  async start(hours: number): Promise<this> {
    this.#clock = new ManualClock(MIDNIGHT_MS + hours * HOUR_MS)
    this.schedule = new BackupSchedule({
      cron: '0 3 * * *',
      timeZone: this.timeZone,
      retention: { keep: 2, pruneExpired: false },
      ...this.bucket,
      needsAllContexts: () => true,
      backups: {
        node: 'a/b',
        createVerified: request =>
          new Promise((resolve, fail) =>
            this.runs.push({ request, succeed: () => resolve({} as BackupReport), fail })
          )
      },
      file: '/data/schedule.json',
      fs: this.fs,
      clock: this.#clock,
      log: silentLogger
    })
    await this.schedule.open()
    return this
  }

  async pass(ms: number): Promise<void> {
    this.#clock.advance(ms)
    for (let i = 0; i < 20; i++) await setImmediate()
  }

  async finish(error?: Error): Promise<void> {
    if (error) this.runs.at(-1)!.fail(error)
    else this.runs.at(-1)!.succeed()
    await this.pass(0)
  }

  get failure(): string | undefined {
    return this.schedule.status.failure
  }
}

t.test('a daily backup runs once a day in its time zone, also when the clocks change', async t => {
  const timeAfter = parseSchedule('30 2 * * *', MIDNIGHT_MS, 'Europe/Berlin')
  // The node asks again and again, also during the hour that is repeated.
  const timesFrom = (day: string) => {
    const times = Array.from({ length: 48 * 6 + 1 }, (_, i) => timeAfter(Date.parse(day) + (i * HOUR_MS) / 6))
    return [...new Set(times)].map(ms => new Date(ms).toISOString().slice(5, 16))
  }
  t.same(timesFrom('2026-03-28'), ['03-28T01:30', '03-29T01:00', '03-30T00:30'])
  t.same(timesFrom('2026-10-24'), ['10-24T00:30', '10-25T00:30', '10-26T01:30'])
  t.throws(() => parseSchedule('@daily', MIDNIGHT_MS, 'Europe/Atlantis'), /time-zone is .* unknown/)

  const node = new ScheduledNode()
  node.timeZone = 'Europe/Berlin'
  await node.start(0)
  t.has(node.schedule.status, { timeZone: 'Europe/Berlin', nextAtMs: MIDNIGHT_MS + 2 * HOUR_MS })
})

t.test('a schedule has five or six fields, is in UTC, and must match a date', async t => {
  const { TZ } = process.env
  t.teardown(() => {
    if (TZ === undefined) delete process.env.TZ
    else process.env.TZ = TZ
  })
  process.env.TZ = 'Asia/Tokyo'
  t.equal(parseSchedule('0 3 * * *', MIDNIGHT_MS)(MIDNIGHT_MS), MIDNIGHT_MS + 3 * HOUR_MS)
  t.equal(parseSchedule('*/10 * * * * *', MIDNIGHT_MS)(MIDNIGHT_MS), MIDNIGHT_MS + 10_000)
  t.equal(parseSchedule('@daily', MIDNIGHT_MS)(MIDNIGHT_MS), MIDNIGHT_MS + 24 * HOUR_MS)
  for (const text of ['daily', '61 * * * *', '0 3 31 2 *', '2030-01-01T03:00:00', '0 0 3 * * * 2030'])
    t.throws(() => parseSchedule(text, MIDNIGHT_MS), /myelin.backup.schedule is .* invalid/, text)
})

t.test('takes one backup at each scheduled time, and none because of a restart', async t => {
  const node = await new ScheduledNode().start(0)
  await node.pass(3 * HOUR_MS - 1)
  t.equal(node.runs.length, 0)
  await node.pass(1)
  t.strictSame(node.runs[0]!.request, {
    folder: 'scheduled/2026-01-01T030000Z-a_b',
    keep: 2,
    pruneExpired: false,
    storedOnly: false
  })
  await node.finish()
  await node.start(4)
  await node.pass(23 * HOUR_MS - 1)
  t.strictSame([node.runs.length, node.failure], [1, undefined])
  await node.pass(1)
  t.equal(node.runs.length, 2)
})

t.test('a failure is reported, also after a restart, until a retry succeeds', async t => {
  const node = await new ScheduledNode().start(0)
  await node.pass(3 * HOUR_MS)
  await node.finish(new Error('disk full'))
  await node.pass(RETRY_DELAY_MS)
  await node.finish(new Error('still full'))
  t.strictSame([node.runs.length, node.schedule.failures], [2, 2])
  await node.start(4)
  await node.pass(CATCH_UP_DELAY_MS)
  t.strictSame([node.runs.length, node.failure], [3, 'still full'])
  await node.finish()
  t.equal(node.failure, undefined)
  t.equal((await node.start(5)).failure, undefined)
})

for (const [what, uptimeMs] of [
  ['was down for', 0],
  ['crashed during', 3 * HOUR_MS]
] as const)
  t.test(`a backup that the node ${what} is reported, and taken soon after the restart`, async t => {
    const node = await new ScheduledNode().start(0)
    await node.pass(uptimeMs)
    const before = node.runs.length
    await node.start(60)
    t.match(node.failure, /backup of 2026-01-01T03:00:00Z was missed/)
    await node.pass(CATCH_UP_DELAY_MS)
    await node.finish()
    await node.pass(HOUR_MS)
    t.strictSame([node.runs.length - before, node.failure], [1, undefined])
  })

t.test('backups never overlap, and a skipped one is reported until the next is on time', async t => {
  const node = await new ScheduledNode().start(0)
  await node.pass(28 * HOUR_MS)
  await node.finish()
  t.equal(node.runs.length, 1)
  await node.start(29)
  t.match(node.failure, /backup of 2026-01-02T03:00:00Z was skipped/)
  await node.pass(22 * HOUR_MS)
  await node.finish()
  t.equal(node.failure, undefined)
})

t.test('a backup that fails verification stays incomplete, prunes nothing, and is resumed', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  await nodes.append()
  let isCorrupting = false
  const volume = new BackupVolume()
  const mountedOn = volume.mountedOn.bind(volume)
  // Corrupts the events after they were copied and checked, which is just before the manifest is written.
  volume.mountedOn = disk => {
    const fs = mountedOn(disk)
    const open: typeof fs.open = async (path, mode) => {
      if (isCorrupting && mode === 'create' && path.endsWith('/manifest'))
        await writeFile(volume.fs, path.replace(/manifest$/, `contexts/default/${'0'.repeat(20)}.events`), [
          Buffer.from('x')
        ])
      return fs.open(path, mode)
    }
    return new Proxy(fs, {
      get: (target, key) => (key === 'open' ? open : Reflect.get(target, key)?.bind(target))
    })
  }
  const backups = await volume.backupsOf(a!)
  const manual = await backups.start({ folder: 'manual' })
  await backups.createVerified({ folder: 's/1', keep: 1 })
  await t.resolves(manual.done, 'a running backup is waited for')
  isCorrupting = true
  for (const folder of ['s/2', 's/3'])
    await t.rejects(backups.createVerified({ folder, keep: 1 }), /Verification failed: contexts\/default/)
  t.strictSame(await volume.fs.list('/backups/s'), ['1', '2'])
  await t.rejects(verifyDirectory('/backups/s/2', volume.fs), /is incomplete/)
  isCorrupting = false
  t.match(await backups.createVerified({ folder: 's/4', keep: 1 }), {
    folder: '/backups/s/2',
    removed: ['/backups/s/1']
  })
  t.equal((await verifyDirectory('/backups/s/2', volume.fs)).exitCode, 0)
})

t.test('config check refuses the backup properties with which a node would not start', async t => {
  const cwd = t.testdir()
  const check = (...properties: string[]) =>
    checkServerConfiguration({ argv: properties.map(text => `--myelin.backup.${text}`), env: {}, cwd })
  t.same((await check('schedule=@daily', 'destination=s3://backups')).report.errors, [])
  t.match((await check('schedule=daily')).report.errors, [/schedule is "daily"/])
  t.match((await check('schedule=@daily', 'time-zone=Berlin')).report.errors, [/time-zone is "Berlin"/])
  t.match((await check('destination=backups')).report.errors, [/destination is invalid/])
})

t.test('a schedule without a backup key goes on only if release 0.5 has run it with that bucket', async t => {
  const destination = 's3://backups/shop'
  const start = async (node: ScheduledNode, bucket: ScheduledNode['bucket']) => {
    node.bucket = bucket
    const { isUnsealed, status } = (await node.start(1)).schedule
    await node.pass(0)
    return { isUnsealed, needsKey: /needs a backup key/.test(status.failure ?? '') }
  }
  const [fresh, upgraded] = [new ScheduledNode(), new ScheduledNode()]
  for (let i = 0; i < 2; i++)
    t.same(await start(fresh, { destination, hasChosenSealing: false }), {
      isUnsealed: false,
      needsKey: true
    })
  t.same(await start(fresh, { destination, hasChosenSealing: true }), { isUnsealed: false, needsKey: false })

  upgraded.fs.put('/data/schedule.json', Buffer.from(JSON.stringify({ dueAtMs: MIDNIGHT_MS + 3 * HOUR_MS })))
  for (let i = 0; i < 2; i++)
    t.same(await start(upgraded, { destination, hasChosenSealing: false }), {
      isUnsealed: true,
      needsKey: false
    })
  await start(upgraded, { destination, hasChosenSealing: true })
  t.same(
    await start(upgraded, { destination, hasChosenSealing: false }),
    { isUnsealed: false, needsKey: true },
    'and not after it has had a key'
  )
})
