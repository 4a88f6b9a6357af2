import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { aggregates } from '../upgrade/content/aggregates.js'
import { clockOneDayAfter } from '../upgrade/saved-clock.js'
import { earlierData } from './earlier-data.js'

// `aggregate-filter.slow.test.ts` opens the data of the stopped node too.
for (const ending of process.env.CI_FULL === '1' ? ['stopped', 'killed'] : ['killed']) {
  t.test(
    `data from a ${ending} standalone node opens unchanged, and the node can grow into a cluster`,
    { timeout: 300_000 },
    async t => {
      const nodes = new ClusterProcesses()
      t.teardown(() => nodes.remove())
      const directory = await earlierData(t, ending, {
        'axoniq.axonserver.name': 'node-1',
        'axoniq.axonserver.internal-port': String((await nodes.ports('node-1')).internal)
      })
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
