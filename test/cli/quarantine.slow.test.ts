import assert from 'node:assert'
import t, { type Test } from 'tap'
import type { QuarantineStatus } from '../../src/api/index.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { EventClient } from '../support/event-client.js'
import { until } from '../support/until.js'

async function startThreeNodes(t: Test) {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const [first, second] = await Promise.all([
    nodes.start('node-1'),
    nodes.start('node-2'),
    nodes.start('node-3')
  ])
  return { nodes, first, second }
}

t.test('an operator can list, restore and purge the quarantine entries of an unregistered node', async t => {
  const { nodes, first, second } = await startThreeNodes(t)
  const run = async (node: string, line: string) => {
    const { exitCode, output, errors } = await nodes.run(node, ...line.split(' '))
    t.equal(exitCode, 0, `${line} ${errors}`)
    return output
  }
  await run('node-1', 'init-cluster')
  await run('node-1', 'register-context -c orders')
  const through = `-h localhost -p ${(await nodes.ports('node-1')).internal}`
  await run('node-2', `register-node ${through}`)
  await run('node-3', `register-node ${through} --no-contexts`)
  for (const context of ['default', 'orders']) {
    await run('node-1', `add-node-to-context -c ${context} -n node-3 -r PASSIVE_BACKUP`)
    await nodes.settled('node-1')
    const client = new EventClient(first.address, context)
    await client.append('a', 0, 3).finally(() => client.close())
  }
  // An automatic purge would need confirmation from both remaining members.
  await nodes.kill('node-3')
  await run('node-1', 'unregister-node -n node-2')

  const list = async () => JSON.parse(await run('node-2', 'quarantine list -o json')) as QuarantineStatus[]
  await until(
    'both replicas are in quarantine',
    async () => (await list()).filter(({ keptBecause }) => /too few/.test(keptBecause)).length === 2
  )
  const [retained, purged] = (await list()).map(({ id }) => id)
  t.match(
    await run('node-2', 'quarantine list'),
    /context default, tokens 0 to 2, .*\n {2}retained because too few members/
  )
  t.match(await runMyelin(['quarantine', 'purge', purged!, '-S', second.url]), {
    exitCode: 64,
    errors: /Nothing was changed/
  })
  t.match(await nodes.run('node-2', 'quarantine', 'purge', '../default', '--yes'), {
    errors: /Quarantine entry .* does not exist/
  })
  await run('node-2', `quarantine purge ${purged} --yes`)

  await until('node-2 has left', () => second.output.includes('removed from its cluster'))
  await until('node-2 bootstraps a cluster', async () => {
    const { exitCode, errors } = await nodes.run('node-2', 'init-cluster')
    assert(exitCode === 0 || errors.includes('still leaving'), errors)
    return exitCode === 0
  })
  t.match(
    await run('node-2', `quarantine restore ${retained} --into saved`),
    new RegExp(
      `Restored 3 events\\. .*\n {2}myelin register-context -c saved -S http://localhost:${(await nodes.ports('node-2')).http}\n`
    )
  )
  await run('node-2', 'register-context -c saved')
  await nodes.settled('node-2')
  const client = new EventClient(second.address, 'saved')
  t.equal(await client.lastToken().finally(() => client.close()), 2)
  t.match(await run('node-2', 'quarantine list'), /is empty/)
})

t.test('the command that a restore suggests works for a node that is not a member of _admin', async t => {
  const { nodes, first, second } = await startThreeNodes(t)
  const run = async (node: string, line: string) => (await nodes.run(node, ...line.split(' '))).output
  await run('node-1', 'init-cluster')
  for (const node of ['node-2', 'node-3']) {
    await run(node, `register-node -h localhost -p ${(await nodes.ports('node-1')).internal} --no-contexts`)
    await run('node-1', `add-node-to-context -c default -n ${node} -r PASSIVE_BACKUP`)
    await nodes.settled('node-1')
  }
  const writer = new EventClient(first.address)
  await writer.append('a', 0, 3).finally(() => writer.close())
  const lastToken = (context: string) => {
    const client = new EventClient(second.address, context)
    return client.lastToken().finally(() => client.close())
  }
  // Prevents the entry from being purged automatically.
  await nodes.kill('node-3')
  await run('node-1', 'delete-node-from-context -c default -n node-2')
  await until('there is an entry', async () => /too few/.test(await run('node-2', 'quarantine list')))
  const [id] = (await run('node-2', 'quarantine list')).split('\n')
  const [, command] = /myelin (register-context .*)/.exec(
    await run('node-2', `quarantine restore ${id} --into old`)
  )!
  t.match(await runMyelin(command!.split(' ')), { exitCode: 0 }, command!)
  await until('the context has its events', async () => (await lastToken('old').catch(() => -1)) === 2)
})
