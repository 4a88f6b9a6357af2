import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { dirname } from 'node:path/posix'
import t, { type Test } from 'tap'
import { BLOCK_BYTES } from '../../plugins/add-ons/backup/repository/block-pool.js'
import type { BackupList } from '../../src/api/index.js'
import { emails, register } from '../plugins/add-ons/encryption/fixtures.js'
import { Tab, withBrowser } from '../support/browser.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { becomes } from '../support/retry.js'
import { BUCKET, startSeaweedFs } from '../support/seaweedfs.js'
import { inheritedEnvironment, ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { releaseServer } from './last-release.js'

/** The last release without backup keys. It writes format 1. */
const RELEASE = '0.5.0'
const DESTINATION = `s3://${BUCKET}/shop`
const [SCHEDULED, MANUAL] = [`${DESTINATION}/scheduled`, `${DESTINATION}/manual`]
const KEY = 'the-backup-key-of-the-shop-cluster'
const [DOMAIN, ACCOUNT] = ['@plaintext.example', 'an-account-in-clear']
const NOT_SEALED = /is not sealed.*--allow-unsealed.*myelin.backup.allow-unsealed/
const FINDING = /Backups in the bucket are not sealed/
/** More backups than the test takes, so that nothing is pruned. */
const KEEP_ALL = { 'myelin.backup.keep': '1000' }
const KEEP_TWO = { 'myelin.backup.keep': '2' }

t.setTimeout(600_000)

t.test(`a node of release ${RELEASE} with backups in a bucket`, withBrowser('weed'), async t => {
  const bucket = await startSeaweedFs()
  t.teardown(() => bucket.stop())
  Object.assign(inheritedEnvironment, bucket.env)
  const nodes = new ClusterProcesses({
    'myelin.backup.destination': DESTINATION,
    'myelin.backup.schedule': '*/3 * * * * *',
    'myelin.backup.time-percent': '100'
  })
  t.teardown(() => nodes.remove())
  const restart = async (properties: Record<string, string>) => {
    await nodes.server('a').stop()
    await nodes.start('a', { properties })
    await nodes.settled('a')
  }
  const acknowledged = new Map<string, string>()
  const append = async (randomByteCount = 8) => {
    const [id, email] = [`member-${acknowledged.size}`, randomBytes(randomByteCount).toString('hex') + DOMAIN]
    await register(nodes.server('a').url, id, email)
    acknowledged.set(id, email)
  }
  const listed = async () =>
    (JSON.parse(await nodes.succeed('a', 'backup', 'list', '-o', 'json')) as BackupList).backups
  const nextBackup = async () => {
    const afterMs = Date.now()
    const find = async () =>
      (await listed()).find(({ state, takenAtMs }) => state === 'current' && takenAtMs! > afterMs)
    await until('a later backup is complete', async () => (await find()) !== undefined)
    return (await find())!
  }
  const status = async () => (await nodes.run('a', 'status')).output
  const dashboardShows = async (t: Test, text: RegExp) => {
    const tab = await Tab.open(t)
    await tab.page.goto(`${nodes.server('a').url}/#backups`)
    await t.resolves(tab.shows(text))
  }
  const restoresAllEvents = async (t: Test, ...args: string[]) => {
    const directory = testDirectory(t, {})
    t.match(await runMyelin(['backup', 'restore', ...args], directory), { exitCode: 0 })
    const server = await ServerProcess.start({ directory })
    try {
      for (const [id, email] of acknowledged) t.ok((await emails(server.url, id)).join() === email, id)
    } finally {
      await server.stop('SIGKILL')
    }
  }

  await nodes.start('a', {
    checkout: releaseServer(RELEASE),
    properties: { ...(await nodes.autocluster('a')), ...KEEP_ALL }
  })
  await nodes.formed(['a'])
  await nodes.succeed('a', 'register-application', '-a', ACCOUNT, '-r', 'ADMIN')
  // One segment then has three blocks.
  for (let i = 0; i < 17; i++) await append(BLOCK_BYTES / 16)
  const old = await nextBackup()
  t.match(old, { version: RELEASE })
  t.ok(old.bytes! > 2 * BLOCK_BYTES)
  // The schedule never prunes this one.
  const manual: string = JSON.parse(await nodes.succeed('a', 'backup', 'create', MANUAL, '-o', 'json')).folder
  const oldObjects = await bucket.list(SCHEDULED)
  const oldPool = dirname(oldObjects.find(url => url.includes('/_blocks/'))!)
  const recover = () =>
    nodes.run('a', 'recover-context', '-c', 'default', '--into', 'copy', '--backup', manual)

  await t.test('continues its schedule unsealed after the upgrade, with a finding', async t => {
    await restart(KEEP_ALL)
    const backup = await nextBackup()
    t.not(backup.version, RELEASE)
    t.equal(backup.isSealed, false)
    t.match(await status(), FINDING)
    await dashboardShows(t, FINDING)
    t.match((await nodes.run('a', 'backup', 'create', MANUAL)).errors, /needs a backup key/)
  })

  await t.test('restores an earlier backup only with --allow-unsealed', async t => {
    const directory = testDirectory(t, {})
    for (const command of ['verify', 'restore'])
      t.match(await runMyelin(['backup', command, old.folder], directory), {
        exitCode: 1,
        errors: NOT_SEALED
      })
    t.same(readdirSync(directory), [])
    t.match(await runMyelin(['backup', 'verify', old.folder, '--allow-unsealed']), { exitCode: 0 })
    await restoresAllEvents(t, old.folder, '--allow-unsealed')
  })

  await t.test('prunes the earlier backups with their whole pool', async t => {
    await restart(KEEP_TWO)
    await becomes('the earlier pool is empty', () => bucket.list(oldPool), [])
    await nextBackup()
    t.same(
      (await listed()).filter(({ version }) => version === RELEASE).map(({ folder }) => folder),
      [manual]
    )
    t.same(
      (await bucket.list(SCHEDULED)).filter(url => oldObjects.includes(url)),
      []
    )
    t.match(await status(), FINDING, 'and still has the finding')
  })

  await t.test('recovers a context from an earlier backup only with the property', async t => {
    t.match(await recover(), { exitCode: 1, errors: NOT_SEALED })
    await restart({ ...KEEP_TWO, 'myelin.backup.allow-unsealed': 'true' })
    t.match(await recover(), { exitCode: 0, output: `to ${acknowledged.size - 1}, stored at` })
    t.notMatch(await status(), FINDING)
  })

  await t.test('seals its backups once it has a key, and lists the others', async t => {
    await restart({ ...KEEP_TWO, 'myelin.backup.key': KEY })
    await append()
    for (let i = 0; i < 3; i++) t.equal((await nextBackup()).isSealed, true)
    t.notMatch(await status(), FINDING)
    const unsealed = (await listed()).filter(({ state }) => state === 'unsealed')
    t.same(new Set(unsealed.map(({ folder }) => dirname(folder))), new Set([MANUAL, SCHEDULED]))
    await dashboardShows(t, /Not sealed The backup in [^ ]+ is not sealed/)
  })

  await t.test('has nothing in clear in the bucket once those are deleted', async t => {
    // A search would fail if the schedule pruned an object meanwhile.
    await restart({ 'myelin.backup.key': KEY, 'myelin.backup.schedule': '' })
    inheritedEnvironment.MYELIN_BACKUP_KEY = KEY
    for (const prefix of [MANUAL, SCHEDULED])
      for (const text of [DOMAIN, ACCOUNT]) t.not((await bucket.objectsWith(prefix, text)).length, 0)
    const notSealed = async () => (await listed()).flatMap(({ folder, isSealed }) => (isSealed ? [] : folder))
    // A restart may have interrupted pruning. One deletion then cleans up several incomplete backups.
    for (const folder of await notSealed()) {
      if (!(await notSealed()).includes(folder)) continue
      const { exitCode, errors } = await runMyelin(['backup', 'delete', folder, '--yes'])
      t.equal(exitCode, 0, `${folder} ${errors}`)
    }
    for (const text of [DOMAIN, ACCOUNT]) t.same(await bucket.objectsWith(DESTINATION, text), [])
    t.same(await bucket.list(MANUAL), [])
    t.same(await notSealed(), [])
    await restoresAllEvents(t, DESTINATION, '--latest')
  })
})
