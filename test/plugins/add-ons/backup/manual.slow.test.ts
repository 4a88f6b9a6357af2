import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { EventClient } from '../../../support/event-client.js'
import { Manual } from '../../../support/manual.js'
import { appendOnce, becomes } from '../../../support/retry.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'

const OLD = ['node-1', 'node-2', 'node-3']
const NEW = ['new-1', 'new-2', 'new-3']
const EVENTS_PER_APPEND = 3
const SMALL_SEGMENTS = { 'axoniq.axonserver.event.segment-size': '64KB' }

t.test('the commands in the manual restore a wiped cluster on other hosts', async t => {
  const root = testDirectory(t, { 'new-1': {}, 'new-2': {}, single: {} })
  const old = new ClusterProcesses({
    ...SMALL_SEGMENTS,
    'axoniq.axonserver.controldb-backup-location': join(root, 'backups')
  })
  const fresh = new ClusterProcesses({ ...SMALL_SEGMENTS, 'axoniq.axonserver.hostname': '127.0.0.1' })
  t.teardown(() => Promise.all([old.remove(), fresh.remove()]))
  const manual = new Manual(['back-up.md', 'restore.md'], {
    urlOf: name => (OLD.includes(name) ? old : fresh).server(name).url,
    localise: async command =>
      command
        .replace('-h new-1', `-h 127.0.0.1 -p ${(await fresh.ports('new-1')).internal}`)
        .replace(' /backups', command.includes('restore') ? ' ../backups' : ' backups')
  })
  const runNext = (directory = root) =>
    manual.runNext({ directory, generalise: output => output.replace(root, '') })
  const clientOf = (nodes: ClusterProcesses, name: string, context?: string) => {
    const client = new EventClient(nodes.server(name).address, context)
    t.teardown(() => client.close())
    return client
  }

  const properties = {
    'axoniq.axonserver.autocluster.first': `localhost:${(await old.ports('node-1')).internal}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default'
  }
  await Promise.all(OLD.map(name => old.start(name, { properties })))
  await until('all nodes have joined', async () => (await old.contexts('node-1'))[1]?.roles.length === 3)
  await old.settled('node-1')

  const acknowledged = new Map(OLD.map(name => [name, 0]))
  let isOver = false
  const writers = OLD.map(async name => {
    const client = clientOf(old, name)
    while (!isOver) {
      await appendOnce(client, name, acknowledged.get(name)!, EVENTS_PER_APPEND)
      acknowledged.set(name, acknowledged.get(name)! + EVENTS_PER_APPEND)
    }
  })
  await until('several segments are full', () => Math.min(...acknowledged.values()) >= 300)
  const beforeBackup = new Map(acknowledged)
  await runNext().finally(() => {
    isOver = true
  })
  await Promise.all(writers)
  const witness = clientOf(old, 'node-1')
  const history = await witness.read((await witness.lastToken()) + 1)
  await old.remove()

  await runNext()
  await runNext(join(root, 'new-1'))
  await Promise.all(
    NEW.map(name => fresh.start(name, name !== 'new-3' ? { directory: join(root, name) } : {}))
  )
  await runNext()
  await runNext()
  await fresh.settled('new-1')
  const count = (await clientOf(fresh, 'new-1').lastToken()) + 1
  const restored = history.slice(0, count)
  t.ok(count < history.length, 'appends continued during the backup')
  for (const name of NEW)
    t.equal(
      JSON.stringify(await clientOf(fresh, name).read(count)),
      JSON.stringify(restored),
      `${name} has the history`
    )

  await fresh.kill('new-1')
  await until('another node leads', async () =>
    (await fresh.contexts('new-2')).every(({ leader }) => leader !== null && leader !== 'new-1')
  )
  const writer = clientOf(fresh, 'new-2')
  for (const [name, expected] of beforeBackup) {
    const own = restored.filter(({ aggregate }) => aggregate === name)
    t.ok(
      own.length >= expected && own.length % EVENTS_PER_APPEND === 0,
      'every acknowledged transaction is restored in full'
    )
    t.ok(
      own.every(({ sequence }, i) => sequence === i),
      'exactly once and in order'
    )
    await becomes(
      'a duplicate sequence number is rejected',
      () => writer.append(name, 0, 1).catch(String),
      /AXONIQ-2000/
    )
    await appendOnce(writer, name, own.length, 1)
  }

  await runNext(join(root, 'single'))
  await fresh.start('single', { directory: join(root, 'single') })
  t.same(
    (await fresh.contexts('single')).map(({ context }) => context),
    ['_admin', 'monday']
  )
  t.equal(await clientOf(fresh, 'single', 'monday').lastToken(), count - 1)

  await runNext(fresh.server('new-2').directory)
  await runNext()
  const audit = clientOf(fresh, 'new-3', 'audit')
  await until('another node has the restored context', () =>
    existsSync(join(fresh.server('new-3').directory, 'data/audit/00000000000000000000.events'))
  )
  await until('it serves the history', async () =>
    isDeepStrictEqual(await audit.read(count).catch(() => []), restored)
  )
  t.same(manual.remaining, [], 'every command was run')
})
