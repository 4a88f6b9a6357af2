import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'

t.test(
  'the command line creates DCB contexts, which keep their kind after a kill',
  { timeout: 120_000 },
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    await nodes.start('one')
    for (const command of [
      'init-cluster --dcb',
      'register-context -c courses --dcb',
      'register-context -c orders'
    ])
      t.match(await nodes.run('one', ...command.split(' ')), { exitCode: 0 }, command)
    await nodes.kill('one')
    const { url } = await nodes.start('one')
    const listed = (await nodes.contexts('one')).filter(context => 'dcbContext' in context)
    t.same(
      listed.map(({ context }) => context),
      ['courses', 'default']
    )
    const metrics = await (await fetch(`${url}/actuator/prometheus`)).text()
    t.equal(metrics.match(/^myelin_dcb_conflicts/gm)?.length, 2)
  }
)
