import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { EventClient } from '../support/event-client.js'
import { until } from '../support/until.js'
import { LAST_RELEASE, releaseServer } from './last-release.js'

t.test(`beside nodes of ${LAST_RELEASE}, the quarantine says that it cannot compare its events`, async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const checkout = releaseServer(LAST_RELEASE)
  const [first] = await Promise.all([
    nodes.start('node-1', { checkout }),
    nodes.start('old', { checkout }),
    nodes.start('new'),
    nodes.start('down')
  ])
  const run = (node: string, line: string) => nodes.succeed(node, ...line.split(' '))
  await run('node-1', 'init-cluster')
  for (const node of ['old', 'new', 'down']) {
    await run(node, `register-node -h localhost -p ${(await nodes.ports('node-1')).internal} --no-contexts`)
    await run('node-1', `add-node-to-context -c default -n ${node} -r PASSIVE_BACKUP`)
    await nodes.settled('node-1')
    const client = new EventClient(first.address)
    if (node === 'old') await client.append('a', 0, 3)
    await client.close()
  }
  // Prevents the entries from being purged automatically.
  await nodes.kill('down')
  await nodes.kill('old')
  await run('node-1', 'delete-node-from-context -c default -n new')
  await run('node-1', 'delete-node-from-context -c default -n old')
  await nodes.start('old', { checkout })
  const ids = new Map<string, string>()
  for (const node of ['old', 'new']) {
    await until(`${node} has an entry`, async () => /too few/.test(await run(node, 'quarantine list')))
    const listed = await run(node, 'quarantine list')
    t.match(listed, /\n {2}cannot tell .*runs an earlier release/, node)
    ids.set(node, listed.split('\n')[0]!)
  }

  t.match(await run('new', `quarantine export ${ids.get('new')}`), /\n{"end":{"events":3}}\n$/)
  t.match(await run('new', `quarantine purge ${ids.get('new')} --yes`), /3 events that the members may lack/)
  t.match(await nodes.run('old', 'quarantine', 'export', ids.get('old')!), {
    exitCode: 148,
    errors: /runs an earlier release/
  })
  t.match(await run('old', `quarantine purge ${ids.get('old')} --yes`), /an unknown number of events/)
  t.match(await run('old', 'quarantine list'), /is empty/)
})
