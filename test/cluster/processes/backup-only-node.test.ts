import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses, until } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { Manual } from '../../support/manual.js'
import { appendOnce } from '../../support/retry.js'
import { testDirectory } from '../../support/test-directory.js'

const PRIMARIES = ['node-1', 'node-2', 'node-3']
const BACKUP = 'backup-1'
const BATCH = 10

t.test('the commands of the manual set up a backup-only node, and rebuild the cluster from it', async t => {
  const root = testDirectory(t)
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const manual = new Manual(['run-a-backup-only-node.md'], {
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
  const connect = (name: string) => {
    const client = new EventClient(nodes.server(name).address)
    t.teardown(() => client.close())
    return client
  }
  let eventCount = 0
  const append = async (name: string) => {
    await appendOnce(connect(name), 'order', eventCount, BATCH)
    eventCount += BATCH
  }
  const backupCatchesUp = async () => {
    const client = connect(BACKUP)
    await until(
      'the backup node has all events',
      async () => (await client.lastToken().catch(() => -1)) === eventCount - 1
    )
  }
  const backupRoles = async () => {
    await nodes.settled('node-1')
    return (await nodes.contexts('node-1')).map(
      ({ context, roles }) => `${context}: ${roles.find(({ node }) => node === BACKUP)?.role ?? 'none'}`
    )
  }
  const passiveEverywhere = [
    '_admin: none',
    'billing: PASSIVE_BACKUP',
    'default: PASSIVE_BACKUP',
    'orders: PASSIVE_BACKUP'
  ]

  // The primaries join one after the other, so that they are listed in the order that the manual shows.
  const autocluster = {
    'axoniq.axonserver.autocluster.first': `localhost:${(await nodes.ports('node-1')).internal}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default'
  }
  for (const name of PRIMARIES) {
    await nodes.start(name, { properties: autocluster })
    await nodes.settled(name)
  }
  await append('node-1')

  const lines = manual
    .example('properties')
    .replace('backup-1.example.com', 'localhost')
    .replace('/backups', join(root, 'backups'))
  const properties = Object.fromEntries(
    lines
      .trim()
      .split('\n')
      .map(line => line.split('='))
  )
  await nodes.start(BACKUP, { properties })
  await runRepeatable(3)
  await backupCatchesUp()
  await manual.runNext({ generalise: output => output.replace(root, '') })

  await runRepeatable(2)
  t.strictSame(await backupRoles(), passiveEverywhere, 'both ways of creating a context include the node')
  await nodes.run('node-1', 'register-context', '-c', 'forgotten')
  t.ok((await backupRoles()).includes('forgotten: none'), 'a new context does not include it by default')
  t.match(await nodes.run(BACKUP, 'backup', 'create', 'second'), {
    exitCode: 3,
    output: /forgotten: missing/
  })
  await nodes.run('node-1', 'delete-context', '-c', 'forgotten')

  await runRepeatable(1)
  t.ok((await backupRoles()).includes('default: ACTIVE_BACKUP'))
  await nodes.kill(BACKUP)
  await until('the status reports that appends are blocked', async () =>
    /CRITICAL.*active backup/s.test((await nodes.run('node-1', 'status')).output)
  )
  await runRepeatable(1)
  await append('node-1')
  await nodes.start(BACKUP, { properties })
  await backupCatchesUp()

  const history = await connect('node-1').read(eventCount)
  for (const name of PRIMARIES) {
    await nodes.kill(name)
    rmSync(join(nodes.server(name).directory, 'data'), { recursive: true })
  }
  await manual.runNext({ eventually: true, input: `${BACKUP}\n` })
  await append(BACKUP)
  await Promise.all(PRIMARIES.map(name => nodes.start(name)))
  await runRepeatable(3)
  await nodes.settled(BACKUP)
  await runRepeatable(3)
  t.strictSame(manual.remaining, [], 'every command was run')

  t.strictSame(await backupRoles(), passiveEverywhere, 'the node is a backup-only node again')
  await append('node-1')
  await backupCatchesUp()
  const recovered = await connect('node-1').read(eventCount)
  t.strictSame(recovered.slice(0, history.length), history, 'the new primaries have the old events')
})
