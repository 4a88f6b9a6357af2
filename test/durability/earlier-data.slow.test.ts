import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { repository } from '../support/repository.js'
import { testDirectory } from '../support/test-directory.js'
import { aggregates } from '../upgrade/content/aggregates.js'
import { clockOneDayAfter } from '../upgrade/saved-clock.js'

/** The last commit before clustering was added. A node of that version had no name and no peers. */
const PRE_CLUSTER_COMMIT = '16d989d'

for (const ending of ['stopped', 'killed']) {
  t.test(
    `data from a ${ending} standalone node opens unchanged, and the node can grow into a cluster`,
    { timeout: 300_000 },
    async t => {
      const directory = testDirectory(t)
      const archive = join(
        repository,
        'test/durability/earlier-data',
        `${PRE_CLUSTER_COMMIT}-${ending}.tar.gz`
      )
      t.equal(spawnSync('tar', ['xzf', archive, '-C', directory]).status, 0)
      const nodes = new ClusterProcesses()
      t.teardown(() => nodes.remove())
      const env = clockOneDayAfter(join(directory, 'data'))
      await nodes.start('node-1', { directory, env })
      await t.resolves(aggregates.check(nodes.server('node-1')))

      const port = String((await nodes.ports('node-1')).internal)
      await Promise.all(['node-2', 'node-3'].map(name => nodes.start(name, { env })))
      for (const name of ['node-2', 'node-3']) {
        const { errors } = await nodes.run(name, 'register-node', '-h', 'localhost', '-p', port)
        t.equal(errors, '', `${name} joins the cluster`)
      }
      await nodes.settled('node-1')
      await nodes.kill('node-1')
      await nodes.settled('node-2')
      await t.resolves(aggregates.check(nodes.server('node-3')))
    }
  )
}
