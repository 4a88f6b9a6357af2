import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import t from 'tap'
import type { BackupReport } from '../../../../plugins/add-ons/backup/backup-status.js'
import type { BackupList } from '../../../../src/api/index.js'
import { missingProgram } from '../../../support/client-checks.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { runMyelin } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { ACCESS_KEY, BUCKET, SECRET_KEY, startSeaweedFs } from '../../../support/seaweedfs.js'
import { inheritedEnvironment } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { emails, register, withSecret } from '../encryption/fixtures.js'
import { type Fault, FaultProxy, s3Error } from './fault-proxy.js'

const DESTINATION = `s3://${BUCKET}/shop`
const NODES = ['a', 'b', 'c']
const PLUGINS = { 'myelin.plugins': '+encryption' }
const KEY = 'the-backup-key-of-the-shop-cluster'
/** Neither is encrypted on the nodes. */
const [PAYLOAD, ACCOUNT] = ['a-payload-in-clear', 'an-account-in-clear']
const SCHEDULE = {
  'myelin.backup.schedule': '*/2 * * * * *',
  'myelin.backup.keep': '2',
  'myelin.backup.destination': DESTINATION
}
const FAULTS: readonly Fault[] = ['cut', 'corrupt', 'delay', s3Error(503, 'SlowDown')]

t.setTimeout(600_000)

t.test('a cluster with backups in a bucket', { skip: missingProgram('weed') ?? false }, async t => {
  t.setTimeout(600_000)
  const seaweed = await startSeaweedFs()
  t.teardown(() => seaweed.stop())
  const proxy = await FaultProxy.start(t, seaweed.port)
  Object.assign(inheritedEnvironment, seaweed.env, {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${proxy.port}`,
    MYELIN_BACKUP_KEY: KEY
  })
  /** Gives each of the `FAULTS` to one of the next blocks. */
  const disturb = () => {
    const left = [...FAULTS]
    proxy.fault = request => (request.includes('/_blocks/') ? left.shift() : undefined)
  }
  const createCluster = () => {
    const nodes = new ClusterProcesses({
      ...PLUGINS,
      'myelin.backup.key': 'secret:backup',
      'myelin.backup.time-percent': '100'
    })
    t.teardown(() => nodes.remove())
    for (const node of NODES) withSecret(withSecret(nodes.directory(node)), KEY, 'backup')
    return nodes
  }
  const old = createCluster()
  await old.form(NODES)
  await old.succeed(
    'a',
    'configure-plugin',
    '-p',
    'encryption',
    '-prop',
    'key=secret:master',
    'fields=Joined:aggregate:$.email'
  )
  await old.succeed('a', 'activate-plugin', '-p', 'encryption')
  const acknowledged = new Map<string, { email: string; atMs: number }>()
  const append = async (node: string, email = 'someone@plaintext.example') => {
    const id = `member-${acknowledged.size}`
    await register(old.server(node).url, id, email)
    acknowledged.set(id, { email, atMs: Date.now() })
  }
  // These fill more than two blocks.
  for (let i = 0; i < 16; i++) await append('a', randomBytes(250_000).toString('hex'))
  const create = ['backup', 'create', `${DESTINATION}/manual`, '-o', 'json']

  await t.test('reports a bucket that refuses uploads, without its credentials', async t => {
    proxy.fault = request =>
      request.startsWith('PUT') ? s3Error(403, 'QuotaExceeded', ACCESS_KEY) : undefined
    const { errors } = await old.run('c', ...create)
    t.match(errors, /Cannot write s3:.* 403 QuotaExceeded/)
    t.match(errors, /outside myelin.backup.destination/)
    await until('it is a finding', async () =>
      /The last backup failed on c/.test((await old.run('a', 'status')).output)
    )
    t.notMatch(errors + old.server('c').output, new RegExp(`${ACCESS_KEY}|${SECRET_KEY}`))
  })

  await t.test('appends while the bucket hangs, and resumes after a kill', async t => {
    const isCommit = (request: string) => /^PUT .*\/manifest\b/.test(request)
    proxy.fault = request => (isCommit(request) ? 'hang' : undefined)
    const interrupted = old.run('c', ...create)
    await until('the blocks are uploaded', () => proxy.requests.some(isCommit))
    await append('c')
    await old.kill('c')
    t.not((await interrupted).exitCode, 0)
    t.match((await runMyelin(['backup', 'verify', DESTINATION, '--latest'])).errors, /has no current backup/)
    await old.start('c')
    await old.formed(NODES)
    disturb()
    const report = JSON.parse(await old.succeed('c', ...create)) as BackupReport
    t.ok(report.reusedBytes >= 8 * 1024 * 1024 && report.writtenBytes < 4 * 1024 * 1024)
    const { output } = await runMyelin(['backup', 'verify', report.folder, '-o', 'json'])
    t.match(JSON.parse(output), { folder: report.folder, current: true, contexts: [{ lastToken: 16 }] })
  })

  await t.test('does not pass off a backup that was already running as a new one', async t => {
    proxy.inject()
    proxy.fault = () => s3Error(503, 'SlowDown')
    const earlier = old.run('c', ...create)
    await until('the backup has begun', () => proxy.requests.length > 0)
    await append('c')
    const later = old.succeed('c', ...create)
    proxy.inject()
    t.match(JSON.parse(await later), { contexts: [{ lastToken: acknowledged.size - 1 }] })
    await earlier
  })

  await t.test('has no payload or account in clear in the bucket', async t => {
    await register(old.server('c').url, 'visitor', PAYLOAD, 'Visited')
    await old.succeed('c', 'register-application', '-a', ACCOUNT, '-r', 'ADMIN')
    await old.succeed('c', ...create)
    const { folder } = JSON.parse(await old.succeed('c', 'backup', 'create', 'local', '-o', 'json'))
    for (const text of [PAYLOAD, ACCOUNT]) {
      t.not(filesWith(folder, text).length, 0, 'as a backup on the disk has')
      t.same(await seaweed.objectsWith(DESTINATION, text), [])
    }
  })

  await t.test('opens its backups only with their key', async t => {
    const { folder } = (await list(DESTINATION)).find(({ state }) => state === 'current')!
    const directory = testDirectory(t, {})
    t.teardown(() => void Object.assign(inheritedEnvironment, { MYELIN_BACKUP_KEY: KEY }))
    for (const key of [undefined, `not-${KEY}`]) {
      inheritedEnvironment.MYELIN_BACKUP_KEY = key
      const refusal = key
        ? /sealed with the key \w{16}, but only \w{16} can be used/
        : /but no backup key is set/
      for (const args of [
        ['verify', folder],
        ['restore', folder, '--allow-unsealed'],
        ['restore', DESTINATION, '--latest']
      ])
        t.match(
          await runMyelin(['backup', ...args], directory),
          { exitCode: 1, errors: refusal },
          args.join(' ')
        )
      t.match(await runMyelin(['backup', 'list', DESTINATION]), { output: / unreadable /, errors: refusal })
    }
    t.same(readdirSync(directory), [])
    inheritedEnvironment.MYELIN_BACKUP_KEY = KEY
    t.match(await runMyelin(['backup', 'verify', folder]), { exitCode: 0, output: /intact and authentic/ })
  })

  await t.test('lists the backups from before a shred as copies', async t => {
    await old.server('c').stop()
    disturb()
    await old.start('c', { properties: SCHEDULE })
    const appendUntilBackedUp = async () => {
      const afterMs = Date.now()
      await until('a later backup is complete', async () => {
        for (const node of NODES) await append(node)
        const { backups } = JSON.parse(await old.succeed('c', 'backup', 'list', '-o', 'json')) as BackupList
        return backups.some(({ state, takenAtMs }) => state === 'current' && takenAtMs! > afterMs)
      })
    }
    await old.formed(NODES)
    await appendUntilBackedUp()
    await old.succeed('a', 'shred', 'member-0', '--yes')
    await appendUntilBackedUp()
    t.match((await old.run('a', 'erasures')).output, `backup ${DESTINATION}/manual/`)
  })

  await t.test('deletes backups with their blocks, even if the manifest is gone', async t => {
    const copies = async () => (await old.run('a', 'erasures')).output
    const deleteBackup = async (folder: string) =>
      t.match(await runMyelin(['backup', 'delete', folder, '--yes']), {
        exitCode: 0,
        output: `Deleted ${folder}`
      })
    const { folder } = JSON.parse(await old.succeed('c', ...create)) as BackupReport
    const [, ...earlier] = await list(`${DESTINATION}/manual`)
    t.match(await runMyelin(['backup', 'delete', folder]), { errors: /--yes/ })
    inheritedEnvironment.MYELIN_BACKUP_KEY = undefined
    t.match(await runMyelin(['backup', 'delete', earlier[0]!.folder, '--yes']), {
      exitCode: 1,
      errors: /is no longer a backup, but its blocks remain .* is sealed with the key/s
    })
    inheritedEnvironment.MYELIN_BACKUP_KEY = KEY
    for (const backup of earlier) await deleteBackup(backup.folder)
    t.match(await runMyelin(['backup', 'verify', folder]), { exitCode: 0 }, 'but keeps the shared blocks')
    t.notMatch(await copies(), `${DESTINATION}/manual/`)

    for (const url of await seaweed.list(folder)) await seaweed.delete(url)
    t.same(
      (await list(`${DESTINATION}/manual`)).map(({ folder, state }) => [folder, state]),
      [[folder, 'incomplete']]
    )
    t.match(await copies(), `backup ${folder}`)
    await deleteBackup(folder)
    t.same(await seaweed.list(`${DESTINATION}/manual`), [])
    t.same(await list(`${DESTINATION}/manual`), [])
    t.notMatch(await copies(), `${DESTINATION}/manual/`)
  })

  await t.test('returns after the loss of all nodes, with its events and without shredded data', async t => {
    await old.remove()
    for (const text of [PAYLOAD, ACCOUNT]) t.same(await seaweed.objectsWith(DESTINATION, text), [])

    const restored = createCluster()
    const { internal } = await restored.ports('a')
    const identity = ['name=a', 'hostname=localhost', `internal-port=${internal}`].map(
      text => `--axoniq.axonserver.${text}`
    )
    const restore = () =>
      runMyelin(['backup', 'restore', DESTINATION, '--latest', ...identity], restored.directory('a'))
    let downloads = 0
    proxy.fault = request => (request.includes('/_blocks/') && ++downloads > 2 ? 'corrupt' : undefined)
    t.match((await restore()).errors, /has a corrupt block/)
    disturb()
    const { output, errors } = await restore()
    t.match(output + errors, /The node is restored/)
    await restored.form(NODES)
    const takenAtMs = Date.parse(/taken at (\S+)/.exec(output)![1]!)
    for (const [id, { email, atMs }] of acknowledged)
      if (atMs < takenAtMs)
        t.ok((await emails(restored.server('b').url, id))[0] === (id === 'member-0' ? null : email), id)
    t.same(await emails(restored.server('b').url, 'visitor'), [PAYLOAD])
    t.match(await restored.succeed('b', 'applications'), ACCOUNT)
    await register(restored.server('c').url, 'newcomer', 'new@plaintext.example')
    t.same(filesWith(restored.directory('a'), 'plaintext.example'), [])
  })
})

async function list(url: string): Promise<BackupList['backups']> {
  return (JSON.parse((await runMyelin(['backup', 'list', url, '-o', 'json'])).output) as BackupList).backups
}
