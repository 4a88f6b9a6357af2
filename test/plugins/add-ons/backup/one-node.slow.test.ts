import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { join, relative } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Client, credentials, Metadata } from '@grpc/grpc-js'
import t from 'tap'
import type { BackupStatus } from '../../../../plugins/add-ons/backup/backup-status.js'
import { writeManifest } from '../../../../plugins/add-ons/backup/manifest.js'
import type { BackupList } from '../../../../src/api/index.js'
import { NodeFileSystem } from '../../../../src/storage/index.js'
import { GetEventsRequest } from '../../../../src/wire/generated/event.js'
import { encodeMessage } from '../../../../src/wire/index.js'
import { runMyelin } from '../../../support/command-line.js'
import { EventClient, testEvent } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { openDirectory, verifyDirectory } from './directory-backups.js'

const fs = new NodeFileSystem()
const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'
const TOKEN = 'a-token-that-is-long-enough'
const FIRST = 'contexts/default/00000000000000000000.events'
const EVENTS = 100
const PROPERTIES = {
  'axoniq.axonserver.accesscontrol.enabled': 'true',
  'axoniq.axonserver.event.segment-size': '16KB',
  'myelin.backup.time-percent': '100'
}

t.test('backups of one node', async t => {
  const root = testDirectory(t, { node: {}, restored: {}, partial: {}, first: {} })
  const at = (...path: string[]) => join(root, 'node', ...path)
  const start = (directory = at(), properties = {}) =>
    ServerProcess.start({
      directory,
      properties: { ...PROPERTIES, ...properties },
      ...(directory === join(root, 'restored') && { engine: 'classic-level' })
    })
  // The first backup must be slow enough to be interrupted.
  let server = await start(at(), { 'myelin.backup.time-percent': '1' })
  t.teardown(() => server.stop('SIGKILL'))
  const send = (
    path: string,
    body?: object,
    token = readFileSync(join(server.directory, 'security/.token'), 'utf8').trim()
  ) =>
    fetch(server.url + path, {
      headers: { 'AxonIQ-Access-Token': token, 'Content-Type': 'application/json' },
      ...(body && { method: 'POST', body: JSON.stringify(body) })
    })
  const get = async <T>(path: string) => (await (await send(path)).json()) as T
  const backUp = async (folder: string, keep?: number) => {
    t.equal((await send('/internal/backups', { folder, keep })).status, 202)
    await until('the backup ends', async () => (await get<BackupStatus>('/v1/backups')).running === undefined)
    return get<BackupStatus>('/v1/backups')
  }
  const copyOf = (folder: string) => {
    rmSync(join(root, 'copy'), { recursive: true, force: true })
    cpSync(at(folder), join(root, 'copy'), { recursive: true })
    return join(root, 'copy')
  }
  const restore = (...args: string[]) => runMyelin(['backup', 'restore', ...args], join(root, 'restored'))

  await send('/v1/applications', {
    name: 'shop',
    token: TOKEN,
    roles: [{ context: 'default', roles: ['USE_CONTEXT'] }]
  })
  await send('/v1/context', { context: 'empty', replicationGroup: 'default' })
  const client = new EventClient(server.address, 'default', TOKEN)
  for (let i = 0; i < EVENTS; i++) await client.append(`order-${i}`, 0, 1, 10_000)
  await client.unary(`${SERVICE}/AppendSnapshot`, testEvent('order-0', 0))
  client.close()

  await t.test('a backup resumes after the node is killed, and reuses the files already written', async t => {
    t.match(await get('/actuator/health/backup'), { status: 'UP', details: { lastBackup: 'never' } })
    await send('/internal/backups', { folder: 'b/1' })
    t.equal((await send('/internal/backups', { folder: 'b/other' })).status, 503, 'one backup runs at a time')
    // Polls far more often than `until`, because the backup finishes quickly.
    for (const endMs = Date.now() + 60_000; Date.now() < endMs; await delay(1))
      if (statSync(at('b/1', FIRST), { throwIfNoEntry: false })?.size) break
    await server.stop('SIGKILL')
    await t.rejects(verifyDirectory(at('b/1')), /is incomplete/)
    server = await start()
    t.ok((await backUp('b/1')).last!.reusedBytes > 0)
    t.match(
      (await verifyDirectory(at('b/1'))).text,
      /default: events up to token 99\n {2}empty: no events\nAll files are intact/
    )
  })

  await t.test('the node lists its backups', async t => {
    const contexts = [
      { name: 'default', lastToken: EVENTS - 1 },
      { name: 'empty', lastToken: -1 }
    ]
    const { backups } = await get<BackupList>('/internal/backups/list')
    t.match(backups, [{ name: 'b/1', folder: at('b/1'), state: 'current', contexts }])
    t.equal(backups.length, 1)
    t.equal((await send('/internal/backups/list', undefined, TOKEN)).status, 403)
    const { output } = await runMyelin(['backup', 'list', '-S', server.url], at())
    t.match(
      output,
      /^Directory +Taken +Node +State +Size +Contexts +Events\n\S+b\/1 +\S+Z +\S+ +current +1\.\d MB +2 +100\n$/
    )
  })

  await t.test('accepts only an unused directory inside the backup location', async t => {
    symlinkSync(join(root, 'restored'), at('link'))
    for (const folder of ['', '..', '../x', join(root, 'x'), 'link/x', 'data/x', 'b/1/contexts/x', 'a\0b', 7])
      t.equal((await send('/internal/backups', { folder })).status, 400, JSON.stringify(folder))
    for (const folder of ['daily/incomplete', 'daily/Manifest/x', 'security', 'security/.token'])
      t.equal((await send('/internal/backups', { folder })).status, 400, folder)
    mkdirSync(at('other'))
    writeFileSync(at('other/file'), '')
    for (const folder of ['b/1', 'other', 'other/file'])
      t.equal((await send('/internal/backups', { folder })).status, 409, folder)
    t.equal((await send('/internal/backups', { folder: 'x', keep: 0 })).status, 400)
  })

  await t.test('symbolic links in backups never lead to the files of the node', async t => {
    const own = at(FIRST.replace('contexts', 'data'))
    // The backup must be the first to find it. This postpones the background scrub, which is due five seconds after the start.
    t.match(await runMyelin(['scrub', '-S', server.url], at()), { exitCode: 0 })
    const before = readdirSync(at('data'))
    mkdirSync(at('linked/1'), { recursive: true })
    writeFileSync(at('linked/1/incomplete'), '')
    symlinkSync(at('data'), at('linked/1/contexts'))
    await backUp('linked/1')
    t.same(readdirSync(at('data')), before)
    rmSync(at('linked/1', FIRST))
    symlinkSync(own, at('linked/1', FIRST))
    await backUp('linked/2', 1)
    t.not(statSync(at('linked/2', FIRST)).ino, statSync(own).ino)
  })

  await t.test('backups share intact files with each other only, and older ones are removed', async t => {
    await backUp('b/2')
    t.equal(statSync(at('b/2', FIRST)).ino, statSync(at('b/1', FIRST)).ino)
    t.equal(statSync(at('b/2', FIRST)).nlink, 2)
    flipBit(at('b/2', FIRST))
    mkdirSync(at('b/foreign'))
    const { manifest } = await openDirectory(fs, at('b/1'))
    const admin = { ...manifest.admin, position: { ...manifest.admin.position, terms: [] } }
    await writeManifest(fs, at('b/foreign'), { ...manifest, admin, owner: 'another-cluster/1' })
    await backUp('b/3', 2)
    t.same(readdirSync(at('b')), ['2', '3', 'foreign'])
    await t.resolves(verifyDirectory(at('b/3')), 'the corruption does not spread')
  })

  await t.test('corruption on the node makes a backup not current, and removes no older one', async t => {
    const own = at(FIRST.replace('contexts', 'data'))
    flipBit(own)
    t.match(await runMyelin(['backup', 'create', 'c/1', '--keep', '1', '-S', server.url], at()), {
      exitCode: 3,
      output: /was written, but is NOT CURRENT.*default: missing/s,
      errors: /data.default.0+\.events is probably corrupt/
    })
    t.match(await runMyelin(['backup', 'verify', 'c/1'], at()), { exitCode: 3, output: /NOT CURRENT/ })
    t.match(await runMyelin(['backup', 'restore', at('c/1')], join(root, 'partial')), {
      exitCode: 0,
      output: /NOT CURRENT.*lacks default/s
    })
    t.equal((await send('/v1/backup/createControlDbBackup', {})).status, 503)
    t.equal((await send('/v1/backup/filenames?allowStale=true')).status, 503)
    t.equal((await send('/v1/backup/filenames?context=empty')).status, 200)
    t.equal((await send('/v1/backup/log/filenames?allowStale=true')).status, 200)
    flipBit(at('b/3', FIRST))
    t.match((await backUp('b/4', 1)).last, {
      current: false,
      gaps: [{ context: 'default', cause: 'unreadable' }]
    })
    t.same(readdirSync(at('b')), ['2', '3', '4', 'foreign'])
    t.match(await get('/actuator/health/backup'), { status: 'WARN', details: { current: false } })
    t.match(await (await send('/actuator/prometheus?diagnostic=true')).text(), /^myelin_backup_stale\S* 1/m)
    flipBit(own)
    await backUp('b/good', 1)
    t.same(readdirSync(at('b')), ['foreign', 'good'])
  })

  await t.test('verify detects every kind of corruption, and reports what can be restored', async t => {
    const other = at(
      'b/good',
      (await openDirectory(fs, at('b/good'))).manifest.contexts[0]!.segments[1]!.path
    )
    const corruptions = [
      flipBit,
      rmSync,
      (path: string) => truncateSync(path, 10),
      (path: string) => cpSync(other, path)
    ]
    const copy = copyOf('b/good')
    for (const file of [FIRST, 'contexts/default/0.keys', 'manifest', 'manifest.copy'])
      for (const corrupt of corruptions) {
        corrupt(join(copy, file))
        const usable = file.startsWith('manifest') ? 'default,empty' : 'empty'
        await t.rejects(verifyDirectory(copy), new RegExp(` ${file} .*--context ${usable}\n`, 's'))
        cpSync(at('b/good', file), join(copy, file))
      }
    cpSync(at('b/foreign/manifest'), join(copy, 'manifest'))
    await t.rejects(verifyDirectory(copy), /come from different backups/)
  })

  await t.test('a manifest cannot name paths outside the backup and the node', async t => {
    const copy = copyOf('b/good')
    const json = JSON.stringify((await openDirectory(fs, copy)).manifest)
    for (const [key, error] of Object.entries({
      path: /is invalid: the path "a.*outside"/,
      directory: /is invalid: the path "a.*outside"/,
      segment: /is invalid: ".*segment" must be an integer/
    })) {
      const altered = JSON.parse(json, (name, value) => (name === key ? 'a/../../outside' : value))
      await writeManifest(fs, copy, altered)
      await t.rejects(openDirectory(fs, copy), error, key)
    }
  })

  await t.test('the files of a backup cannot be links or pipes, but its directory can be a link', async t => {
    for (const file of ['manifest', FIRST, 'contexts/default']) {
      const copy = copyOf('b/good')
      rmSync(join(copy, file), { recursive: true })
      symlinkSync(at('b/good', file), join(copy, file))
      await t.rejects(verifyDirectory(copy), /is reached through a symbolic link/, file)
    }
    const copy = copyOf('b/good')
    rmSync(join(copy, FIRST))
    execFileSync('mkfifo', [join(copy, FIRST)])
    await t.rejects(verifyDirectory(copy), /is not a regular file/)
    symlinkSync(at('b/good'), join(root, 'latest'))
    await t.resolves(verifyDirectory(join(root, 'latest')))
  })

  await t.test(
    'the routes of Axon Server list a complete backup, and a separate one for applications',
    async t => {
      const folder = await (await send('/v1/backup/createControlDbBackup', {})).text()
      const events = await get<{ lastClosedSegment: number; filenames: string[] }>(
        '/v1/backup/eventstore?type=EVENT'
      )
      const lists = [
        'filenames?type=SNAPSHOT',
        'filenames?context=empty',
        'log/filenames?context=default'
      ].map(path => `/v1/backup/${path}`)
      for (const file of events.filenames.concat(...(await Promise.all(lists.map(get<string[]>)))))
        cpSync(file, join(root, 'by-script', relative(folder, file)))
      await t.resolves(verifyDirectory(join(root, 'by-script')))
      t.same(
        await get(`/v1/backup/filenames?lastSegmentBackedUp=${events.lastClosedSegment}`),
        events.filenames.slice(-1)
      )
      for (const path of ['eventstore?targetContext=nowhere', 'filenames?context=nowhere'])
        t.equal((await send(`/v1/backup/${path}`)).status, 404, path)
      for (const path of [lists[0]!, lists[2]!, '/v1/backup/eventstore'])
        t.match(await (await send(path, undefined, TOKEN)).text(), /application-backups/, path)
      for (const path of ['/v1/backup/filenames?context=empty', '/v1/backups'])
        t.equal((await send(path, undefined, TOKEN)).status, 403, path)
      for (const path of ['/createControlDbBackup', '/v1/backup/createControlDbBackup', '/internal/backups'])
        t.equal((await send(path, {}, TOKEN)).status, 403, path)
    }
  )

  await t.test('the commands report a reduced backup, and restore it only in part', async t => {
    const run = (...args: string[]) => runMyelin([...args, '-S', server.url], at())
    await send('/v1/context', { context: 'gone', replicationGroup: 'default' })
    await backUp('reduced/1')
    await run('delete-context', '-c', 'gone', '--yes')
    t.match(await run('backup', 'create', 'reduced/2', '--keep', '1'), {
      exitCode: 0,
      output: /Removed default, empty from the older backup \S+reduced\/1\n/,
      errors: /reduced\/1 was retained because it is the last backup of gone/
    })
    t.same(readdirSync(at('reduced/1/contexts')), ['gone'])
    t.match(await run('backup', 'list'), {
      output: /reduced\/1 +\S+Z +\S+ +reduced /,
      errors:
        /reduced\/1: Pruning removed default, empty.*\n.*was retained because it is the last backup of gone/
    })
    for (const selection of [[], ['-c', 'default']])
      t.match(await restore(at('reduced/1'), ...selection), {
        exitCode: 1,
        errors: /Pruning removed default, empty from this backup.*--context gone/
      })

    mkdirSync(at('victim'))
    writeFileSync(at('victim/file'), '')
    rmSync(at('reduced/1/contexts'), { recursive: true })
    symlinkSync(at('victim'), at('reduced/1/contexts'))
    t.match((await backUp('reduced/3', 1)).last!.warnings.at(-1), /Failed to remove.*symbolic link/)
    t.same(readdirSync(at('victim')), ['file'])
    t.match(await get('/actuator/health/backup'), {
      status: 'WARN',
      details: { pruningFailure: /symbolic link/ }
    })
    rmSync(at('reduced/1'), { recursive: true })
    await backUp('reduced/4', 1)
  })

  await t.test('a node remembers its last backup, and a backup never fills the disk', async t => {
    await server.stop()
    server = await start(at(), { 'myelin.storage.free-bytes-min': '1000TB' })
    t.match(await get('/actuator/health/backup'), { status: 'UP', details: { ageSeconds: Number } })
    t.match((await backUp('full')).failed?.reason, /must stay free/)
    t.match(await get('/actuator/health/backup'), { status: 'WARN', details: { failure: /must stay free/ } })
    await server.stop()
  })

  await t.test('restore rejects bad input before writing anything', async t => {
    t.match(await runMyelin(['backup', 'restore', 'b/good'], at()), {
      exitCode: 1,
      errors: /already has data/
    })
    const copy = copyOf('b/good')
    flipBit(join(copy, FIRST))
    t.match(await restore(copy), { exitCode: 1, errors: /is corrupt/ })
    t.match(await restore(copy, '-c', 'empty', '--into', '../x'), {
      exitCode: 1,
      errors: /is not a valid name/
    })
    await writeManifest(fs, copy, { ...(await openDirectory(fs, copy)).manifest, version: '999.0.0' })
    t.match(await restore(copy), { exitCode: 1, errors: /was written by Myelin 999.0.0/ })
    t.same(readdirSync(join(root, 'restored')), [])
  })

  await t.test(
    '--bootstrap starts an interrupted restore again, and leaves a finished one alone',
    async t => {
      const directory = join(root, 'first')
      const bootstrap = (backup: string) =>
        runMyelin(
          [
            'backup',
            'restore',
            backup,
            '--bootstrap',
            '--axoniq.axonserver.hostname=localhost',

            '--axoniq.axonserver.autocluster.first=localhost',
            '--myelin.autocluster.peers=localhost'
          ],
          directory
        )
      t.match(await bootstrap(at('b/good')), { output: /The node is restored/ })
      const [mark, segment] = [
        join(directory, 'data/_restoring'),
        join(directory, FIRST.replace('contexts', 'data'))
      ]
      writeFileSync(mark, '')
      t.match(await bootstrap(at('b/good')), { errors: /may be the only copy/ }, 'other event files are kept')
      truncateSync(segment, 10)
      const data = join(directory, 'data')
      for (const name of readdirSync(data, { recursive: true, encoding: 'utf8' }))
        if (name.endsWith('.events')) renameSync(join(data, name), join(data, `${name}.restoring`))
      t.match(await bootstrap(at('b/good')), { output: /The node is restored/ })
      t.match(await bootstrap('pruned'), { output: /already has data/ })
      const restored = await start(directory)
      await restored.stop('SIGKILL')
      writeFileSync(mark, '')
      t.match(await bootstrap('pruned'), { output: /has run before/ }, 'a stray marker destroys nothing')
      t.ok(readFileSync(segment).equals(readFileSync(at('b/good', FIRST))))
    }
  )

  await t.test(
    'a context is restored under a new name on another engine, with its snapshots, index and permissions',
    async t => {
      const copy = copyOf('b/good')
      rmSync(join(copy, 'contexts/empty'), { recursive: true })
      t.equal(
        (await restore(copy, '-c', 'default', '--into', 'state', '--myelin.storage.engine=classic-level'))
          .errors,
        ''
      )
      const mark = join(root, 'restored/data/_restoring')
      t.notOk(existsSync(mark))
      writeFileSync(mark, '')
      await t.rejects(start(join(root, 'restored')), /A restore into this node has not finished/)
      rmSync(mark)
      server = await start(join(root, 'restored'))
      t.match(server.output, /classic-level/)
      const client = new EventClient(server.address, 'state', TOKEN)
      t.teardown(() => client.close())
      t.same(await client.snapshots('order-0'), [0])
      await t.rejects(client.append('order-1', 0, 1), /AXONIQ-2000/)
      await client.append('order-1', 1, 1)
      await server.stop('SIGKILL')
      server = await start(join(root, 'restored'))
      t.match(await get('/actuator/health/localEventStore'), { details: { 'state.lastEvent': EVENTS } })
    }
  )

  await t.test(
    'reports a projection that is beyond the last event, but not one that is caught up',
    async t => {
      const grpc = new Client(server.address, credentials.createInsecure())
      t.teardown(() => grpc.close())
      const metadata = Metadata.fromHttp2Headers({ 'axoniq-context': 'state', 'axoniq-access-token': TOKEN })
      for (const [processor, trackingToken] of Object.entries({ current: EVENTS + 1, ahead: EVENTS + 2 })) {
        const call = grpc.makeBidiStreamRequest(
          `${SERVICE}/ListEvents`,
          (bytes: Buffer) => bytes,
          bytes => bytes,
          metadata
        )
        const request = {
          processor,
          trackingToken,
          componentName: 'shop',
          clientId: '1@a',
          numberOfPermits: 1
        }
        call
          .on('error', () => {})
          .write(encodeMessage(GetEventsRequest, { ...request, blacklist: [], forceReadFromLeader: false }))
      }
      await server.waitFor(/token is beyond the last event.*ahead of shop/, 30_000)
      const { details } = await get<{ details: Record<string, unknown> }>('/actuator/health/localEventStore')
      t.same(details['state.readersBeyondEnd'], [
        { reader: 'ahead of shop (1@a)', fromToken: EVENTS + 2, lastToken: EVENTS }
      ])
    }
  )
})

/** Flips a bit in place, as a failing disk would. A second call undoes it. */
function flipBit(path: string): void {
  const bytes = readFileSync(path)
  bytes[bytes.length >> 1]! ^= 1
  writeFileSync(path, bytes)
}
