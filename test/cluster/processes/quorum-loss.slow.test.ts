import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'
import { CLIENT_TOKEN, DoomedCluster, LOST } from './doomed-cluster.js'

t.test(
  'a cluster recovers from losing two of three nodes under load, and the old nodes cannot return',
  async t => {
    const rescue = t.testdir({ 'node-2': {}, 'node-3': {} })
    const cluster = new DoomedCluster(t, 'Recover the whole cluster', 'Recover at startup')
    const { nodes, manual } = cluster
    await cluster.form('_admin', 'default', 'seats')
    await cluster.loseQuorum()
    await until('the health report names the recovery command', async () =>
      (await cluster.get('/actuator/health')).includes('myelin continue-alone -S http://localhost')
    )
    await nodes.server('node-1').waitFor(/myelin continue-alone/, 90_000)
    t.match((await nodes.run('node-1', 'continue-alone', '--yes', '-t', CLIENT_TOKEN)).errors, / 403 /)
    t.match(await cluster.run('continue-alone'), { exitCode: 64, errors: /Nothing was changed/ })
    t.match(await cluster.run('continue-alone', '--dry-run', '--yes'), {
      exitCode: 0,
      output: /would recover/
    })
    t.equal(await cluster.get('/internal/recoveries'), '[]')
    await manual.runNext({ typed: 'node-1' })
    await cluster.storesEvents()
    t.match((await cluster.run('continue-alone', '--yes')).errors, /still has a quorum/)

    // If the survivor responds too late to prevent startup, the node exits shortly afterwards.
    const finalOutputs = LOST.map(name =>
      nodes.start(name).then(server => server.exited.then(() => server.output), String)
    )
    for (const output of await Promise.all(finalOutputs))
      t.match(output, /node-1 has recovered this cluster from quorum loss/)

    for (const name of LOST)
      cpSync(join(nodes.server(name).directory, 'data'), join(rescue, name, 'data'), { recursive: true })
    for (const name of LOST) rmSync(join(nodes.server(name).directory, 'data'), { recursive: true })
    await Promise.all(LOST.map(name => nodes.start(name)))
    for (let i = 0; i < 3; i++) await manual.runNext({ eventually: true })
    const [, property] = /^start --(.+)=/.exec(manual.takeNext())!
    await cluster.check()

    const [{ lostCluster }] = JSON.parse(await cluster.get('/internal/recoveries'))
    const rescued = await nodes.start('rescued', {
      directory: join(rescue, 'node-2'),
      properties: { [property!]: lostCluster }
    })
    const reader = new EventClient(rescued.address, 'default', CLIENT_TOKEN)
    t.teardown(() => reader.close())
    t.equal((await reader.read(10)).length, 10, 'the old directories can still be read')
    // tap removes its directory before the teardown that stops the nodes.
    await nodes.kill('rescued')
  }
)

t.test(
  'contexts recover from losing two of three nodes under load, and those nodes return as new members',
  async t => {
    const cluster = new DoomedCluster(t, 'Recover a single context')
    const { nodes, manual } = cluster
    await cluster.form('default', 'seats')
    await cluster.loseQuorum()
    await until('the health report names the recovery command', async () =>
      (await cluster.get('/actuator/health')).includes('myelin continue-alone -c default -S')
    )
    await manual.runNext({ typed: 'node-1' })
    t.equal((await cluster.run('continue-alone', '-g', 'seats', '--yes')).errors, '')
    await cluster.storesEvents()

    await Promise.all(LOST.map(name => nodes.start(name)))
    for (const name of LOST) {
      const names = () => readdirSync(join(nodes.server(name).directory, 'data'))
      await until(`${name} has quarantined its replica`, () => names().some(file => file === '_quarantine'))
      await manual.runNext()
    }
    await cluster.check()
  }
)
