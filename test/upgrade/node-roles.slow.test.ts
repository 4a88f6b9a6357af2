import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { releaseServer } from './last-release.js'

t.test('a release without node roles never turns a backup node into a primary', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  await Promise.all([
    nodes.start('old', { checkout: releaseServer('0.3.0'), standalone: true }),
    nodes.start('new')
  ])
  const register = async (name: string, through: string) =>
    nodes.run(
      name,
      'register-node',
      '-h',
      `localhost:${(await nodes.ports(through)).internal}`,
      '-r',
      'PASSIVE_BACKUP'
    )
  t.match(await register('new', 'old'), { errors: /install the same version on all/ })
  t.match(await nodes.contexts('old'), [{ roles: { length: 1 } }, { roles: { length: 1 } }])
  t.match(await register('old', 'new'), { errors: /runs a version without node roles/ })
})
