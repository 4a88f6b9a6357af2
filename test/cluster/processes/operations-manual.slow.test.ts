import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { Manual } from '../../support/manual.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'

const NAMES = ['node-1', 'node-2', 'node-3']

t.test('the documented commands form, grow and shrink a cluster', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  await Promise.all([...NAMES, 'node-4'].map(name => nodes.start(name)))
  const first = `-h localhost -p ${(await nodes.ports('node-1')).internal}`
  const manual = new Manual(
    ['form-a-cluster.md', 'add-or-remove-nodes.md', 'monitor-a-cluster.md', 'repair-corruption.md'],
    {
      urlOf: name => nodes.server(name).url,
      localise: command =>
        command.replace('-h node-1', first) + (command.includes('-S') ? '' : ' -S http://node-1:8024')
    }
  )
  // These commands are idempotent, so they can be retried if an election interrupts them.
  for (let i = 0; i < 4; i++) await manual.runNext({ eventually: true })
  await until('the context orders exists', async () => {
    const accepted = ['-prop', 'replication.failure-tolerance=0']
    await nodes.run('node-1', 'register-context', '-c', 'orders', '-n', 'node-1', ...accepted)
    return (await nodes.contexts('node-1')).length === 3
  })
  await manual.runNext({ eventually: true })
  const roles = async () =>
    (await nodes.contexts('node-1'))
      .at(-1)!
      .roles.map(({ role }) => role)
      .join()
  await manual.runNext({ eventually: true })
  await until('node-4 is a backup', async () => (await roles()) === 'PRIMARY,PASSIVE_BACKUP')
  await manual.runNext({ eventually: true })
  await until('node-4 has left', async () => (await roles()) === 'PRIMARY')
  await manual.runNext({ eventually: true })
  await manual.runNext()
  t.same(manual.remaining, [], 'every command was run')
})

t.test('the documented template forms a cluster, and the documented recovery.json moves it', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const manual = new Manual(['form-a-cluster-from-a-template.md', 'move-nodes.md'], {
    urlOf: name => nodes.server(name).url
  })
  const template = manual
    .example('yaml')
    .replace('node-1.example.com:8224', `localhost:${(await nodes.ports('node-1')).internal}`)
  const root = testDirectory(
    t,
    Object.fromEntries(NAMES.map(name => [name, { 'cluster-template.yml': template }]))
  )
  const exportWith = async (expected: RegExp) => {
    let text = ''
    await until(`the export matches ${expected}`, async () => {
      text = await (await fetch(`${nodes.server('node-3').url}/v1/cluster/download-template`)).text()
      return expected.test(text)
    })
    await nodes.settled('node-3')
    return text
  }
  await Promise.all(NAMES.map(name => nodes.start(name, { directory: join(root, name) })))
  t.match(
    await exportWith(/shop.*node-1.*node-2.*node-3/s),
    /orders.*team: sales.*checkout.*USE_CONTEXT.*userName: admin/s
  )

  const { internal, grpc, http } = await nodes.ports('moved')
  const ports: Record<string, number> = { 9224: internal, 9124: grpc, 9024: http }
  const moves = manual
    .example('json')
    .replaceAll('east-1.example.com', '127.0.0.1')
    .replace(/9\d24/g, port => String(ports[port]))
  await Promise.all(NAMES.map(name => nodes.server(name).stop()))
  for (const name of NAMES) writeFileSync(join(root, name, 'recovery.json'), moves)
  const moved = await Promise.all([
    nodes.start('node-1', {
      properties: { 'axoniq.axonserver.name': 'east-1', 'axoniq.axonserver.hostname': '127.0.0.1' }
    }),
    nodes.start('moved', {
      directory: join(root, 'node-2'),
      properties: { 'axoniq.axonserver.name': 'node-2' }
    }),
    nodes.start('node-3')
  ])
  for (const server of moved) await server.waitFor(/all nodes have moved/, 60_000)
  t.match(await exportWith(/shop.*east-1/s), /first: 127.0.0.1/)
  t.same(manual.remaining, [], 'every command was run')
})
