import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { until } from '../support/until.js'
import { LAST_RELEASE, releaseServer } from './last-release.js'

const NODES = ['a', 'b']

t.test(`a cluster of release ${LAST_RELEASE} gets its members back after a restore`, async t => {
  const [old, restored] = [new ClusterProcesses(), new ClusterProcesses()]
  t.teardown(() => Promise.all([old.remove(), restored.remove()]))
  const checkout = releaseServer(LAST_RELEASE)
  const properties = await old.autocluster('a')
  await Promise.all(NODES.map(name => old.start(name, { checkout, properties })))
  await old.formed(NODES)
  await old.succeed('a', 'register-context', '-c', 'orders', '-n', 'b', '-p', 'a')
  await old.formed(NODES, ['orders'])
  const layoutOf = async (cluster: ClusterProcesses) =>
    (await cluster.contexts('a'))
      .flatMap(({ context, roles }) => roles.map(one => `${context} ${one.node} ${one.role}`))
      .sort()
  const former = await layoutOf(old)
  t.ok(former.includes('orders a PASSIVE_BACKUP'))
  const { folder } = JSON.parse(await old.succeed('a', 'backup', 'create', 'monday', '-o', 'json'))
  for (const name of NODES) await old.kill(name)

  const identity = ['name=a', 'hostname=localhost', `internal-port=${(await restored.ports('a')).internal}`]
  const command = ['backup', 'restore', folder, ...identity.map(text => `--axoniq.axonserver.${text}`)]
  t.match(await runMyelin(command, restored.directory('a')), { exitCode: 0 })
  const joining = { properties: await restored.autocluster('a') }
  await Promise.all([restored.start('a', joining), restored.start('b', { ...joining, checkout })])
  await until('a node of that release is refused', () =>
    /b runs an earlier version/.test(restored.server('a').output)
  )
  await restored.kill('b')
  await restored.start('b', joining)
  await restored.formed(NODES, ['_admin', 'default', 'orders'])
  t.same(await layoutOf(restored), former)
})
