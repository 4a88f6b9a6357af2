import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { runMyelin } from '../../support/command-line.js'
import { EventClient } from '../../support/event-client.js'
import { Manual } from '../../support/manual.js'
import { appendOnce } from '../../support/retry.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'

const PRIMARIES = ['node-1', 'node-2', 'node-3']
const BACKUP = 'backup-1'
const CONTEXTS = ['default', 'orders', 'billing']
const GUIDE = 'run-a-backup-only-node.md'
const BATCH = 10

t.test('the commands of the manual set up a backup-only node, and rebuild the cluster from it', async t => {
  const root = testDirectory(t)
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const manual = new Manual([GUIDE], {
    urlOf: name => nodes.server(name).url,
    localise: async command => {
      const [option, host] = /-h (\S+)/.exec(command) ?? []
      if (option === undefined) return command
      return command.replace(option, `-h localhost -p ${(await nodes.ports(host!)).internal}`)
    }
  })
  const runRepeatable = async (count: number) => {
    for (let i = 0; i < count; i++) await manual.runNext({ eventually: true })
  }
  const connect = (name: string, context: string) => {
    const client = new EventClient(nodes.server(name).address, context)
    t.teardown(() => client.close())
    return client
  }
  const eventCounts = new Map<string, number>()
  const append = async (name: string, ...contexts: string[]) => {
    for (const context of contexts) {
      const count = eventCounts.get(context) ?? 0
      await appendOnce(connect(name, context), 'order', count, BATCH)
      eventCounts.set(context, count + BATCH)
    }
  }
  const readAll = (name: string, counts = eventCounts) =>
    Promise.all([...counts].map(([context, count]) => connect(name, context).read(count)))
  const backupCatchesUp = async () => {
    for (const [context, count] of eventCounts) {
      const client = connect(BACKUP, context)
      await until(
        `the backup node has all events of ${context}`,
        async () => (await client.lastToken().catch(() => -1)) === count - 1
      )
    }
  }
  const backupRoles = async () => {
    await nodes.settled('node-1')
    return (await nodes.contexts('node-1')).map(
      ({ context, roles }) => `${context}: ${roles.find(({ node }) => node === BACKUP)?.role ?? 'none'}`
    )
  }
  const status = async () => (await nodes.run('node-1', 'status')).output
  const firstPort = (await nodes.ports('node-1')).internal
  const propertiesIn = (section: string): Record<string, string> => {
    const lines = new Manual([`${GUIDE}#${section}`], { urlOf: String })
      .example('properties')
      .replace(/[\w-]+\.example\.com/g, 'localhost')
      .replace(':8224', `:${firstPort}`)
      .replace('/backups', join(root, 'backups'))
      // No scheduled backup may start during the test.
      .replace('0 3 * * *', `0 3 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`)
    return Object.fromEntries(
      lines
        .trim()
        .split('\n')
        .map(line => line.split('='))
    )
  }
  const withoutRoot = { generalise: (output: string) => output.replace(root, '') }

  const primary = propertiesIn('Start the first site')
  await Promise.all(
    PRIMARIES.map(name => nodes.start(name, { properties: { ...primary, 'axoniq.axonserver.name': name } }))
  )
  for (const name of PRIMARIES) await nodes.settled(name)
  await append('node-1', 'default')

  const properties = propertiesIn('Add the second site')
  await nodes.start(BACKUP, { properties })
  await runRepeatable(2)
  await manual.runNext()
  await runRepeatable(1)
  await backupCatchesUp()
  await manual.runNext(withoutRoot)
  await manual.runNext(withoutRoot)

  await nodes.run('node-1', 'delete-node-from-context', '-c', 'orders', '-n', BACKUP)
  await nodes.settled('node-1')
  const [, remedy] = /backup-1 has no replica of orders.*: myelin (.*)/.exec(await status())!
  t.equal((await runMyelin(remedy!.split(' '))).exitCode, 0, 'the status has a remedy for a missing context')
  t.notMatch(await status(), /has no replica/)

  await runRepeatable(1)
  t.strictSame(await backupRoles(), ['_admin: none', 'default: ACTIVE_BACKUP', 'orders: ACTIVE_BACKUP'])
  await nodes.kill(BACKUP)
  await until('the status reports that appends are blocked', async () =>
    /CRITICAL.*active backup/s.test(await status())
  )
  await runRepeatable(1)
  await nodes.run('node-1', 'register-context', '-c', 'billing')
  await append('node-1', ...CONTEXTS)
  await nodes.start(BACKUP, { properties })
  await backupCatchesUp()
  await manual.runNext()

  // Unlike in a drill, events and a context arrive after the last backup, and the primaries are destroyed.
  await nodes.run('node-1', 'register-context', '-c', 'latest')
  await append('node-1', 'latest', ...CONTEXTS)
  await backupCatchesUp()
  const countsBefore = new Map(eventCounts)
  const history = await readAll('node-1')
  await Promise.all(PRIMARIES.map(name => nodes.kill(name)))
  for (const name of PRIMARIES) rmSync(join(nodes.server(name).directory, 'data'), { recursive: true })
  await manual.runNext({ eventually: true, typed: BACKUP })
  await append(BACKUP, ...CONTEXTS)
  t.strictSame(await readAll(BACKUP, countsBefore), history, 'the second site serves every event')
  await nodes.run(BACKUP, 'register-context', '-c', 'meanwhile')
  await append(BACKUP, 'meanwhile')
  const duringFailover = await readAll(BACKUP)

  await Promise.all(PRIMARIES.map(name => nodes.start(name)))
  await runRepeatable(3)
  await nodes.settled(BACKUP)
  await runRepeatable(2)
  t.strictSame(manual.remaining, [], 'every command was run')
  t.strictSame(await readAll('node-1'), duringFailover, 'the new primaries have every event')

  await nodes.run('node-1', 'register-context', '-c', 'returned')
  t.strictSame(
    await backupRoles(),
    [
      '_admin: none',
      ...[...CONTEXTS, 'latest', 'meanwhile', 'returned'].sort().map(name => `${name}: PASSIVE_BACKUP`)
    ],
    'the node is a backup-only node again'
  )
  await append('node-1', 'default', 'returned')
  await backupCatchesUp()
})
