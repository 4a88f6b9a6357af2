import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { becomes } from '../../../support/retry.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { emails, MASTER, OTHER_MASTER, register, withSecret } from './fixtures.js'

t.test(
  'a node that has had another master secret from the start withdraws, until the secret is corrected',
  async t => {
    const cluster = new ClusterProcesses({ 'myelin.plugins': '+encryption' })
    t.teardown(() => cluster.remove())
    const directory = testDirectory(t)
    const [right, wrong] = await Promise.all([
      cluster.start('node-1', { directory: withSecret(join(directory, 'right')) }),
      cluster.start('node-2', { directory: withSecret(join(directory, 'wrong'), OTHER_MASTER) })
    ])
    const run = async (...args: string[]) => (await cluster.run('node-1', ...args)).output
    await run('init-cluster')
    await cluster.run(
      'node-2',
      'register-node',
      '-h',
      'localhost',
      '-p',
      `${(await cluster.ports('node-1')).internal}`
    )
    await cluster.settled('node-1')
    await run(
      'configure-plugin',
      '-p',
      'encryption',
      '-prop',
      'key=secret:master',
      'fields=Joined:aggregate:$.email'
    )
    await run('activate-plugin', '-p', 'encryption')
    await register(right.url, 'ada', 'ada@example.com')

    const expected = ['ada@example.com']
    await becomes('the node forwards its reads', () => emails(wrong.url, 'ada'), expected)
    await becomes(
      'the node is named',
      () => run('plugins'),
      /on node-2: this node's master secret is not the one/
    )
    writeFileSync(join(wrong.directory, 'secrets/master'), MASTER)
    await until('the node runs the plugin again', async () => !/not working/.test(await run('plugins')))
    t.same(await emails(wrong.url, 'ada'), expected)
  }
)
