import t from 'tap'
import { configurationHealth, restrictionsOf } from '../../../plugins/cluster/configuration-health.js'
import { createSettings } from '../../../src/kernel/config/configuration.js'
import type { KernelInfo } from '../../../src/kernel/index.js'
import type { MemoryNode } from '../../cluster/memory/memory-node.js'
import { createNodes, join, until } from '../../cluster/memory/memory-nodes.js'
import { loadConfiguration } from '../../support/declarations.js'

const cwd = t.testdir()

async function problemsOn({ cluster }: MemoryNode, ...args: string[]) {
  const { settings, securityWarnings } = loadConfiguration({ argv: args, env: {}, cwd })
  const { problems = [] } = await configurationHealth(
    settings,
    { securityWarnings } as KernelInfo,
    cluster
  ).check()
  return problems.map(({ context, title }) => `${context}: ${title}`)
}

t.test('settings that defeat a protection are problems', async t => {
  const nodes = createNodes(t)
  nodes.restrictions.set(
    'b',
    restrictionsOf(createSettings({ 'axoniq.axonserver.accesscontrol.enabled': true }))
  )
  const [a] = await nodes.form('a')
  t.same(await problemsOn(a!, '--myelin.backup.schedule=0 3 * * *'), [])
  for (const [name, value] of [
    ['myelin.backup.schedule', '0 3 * * *'],
    ['myelin.backup.age-max', '1d'],
    ['myelin.audit.messages', 'true'],
    ['axoniq.axonserver.accesscontrol.token', 'secret']
  ])
    t.same(await problemsOn(a!, `--${name}=${value}`, '--myelin.plugins=-backup,-access-control'), [
      `_admin: The setting ${name} does not protect as intended`
    ])

  const b = await nodes.start('b')
  await join(b, a!)
  await until('b has reported', () => a!.cluster.reports.reportOf('b') !== undefined)
  t.same(await problemsOn(a!), ['_admin: Clients can bypass access control'])
  t.same(await problemsOn(b), [])
})

t.test('a primary that runs no plugins reports the contexts that have one', async t => {
  const [a] = await createNodes(t).form('a')
  const { contextId } = a!.cluster.admin.metadata.find('default')!
  const records = [{ name: 'webhook', version: '*', isActive: true, intercepts: false, config: {} }]
  const plugins = { revision: 1, records }
  await a!.cluster.changes.send({ kind: 'setPlugins', name: 'default', contextId, follows: 0, plugins })
  t.same(await problemsOn(a!), ['default: The plugins of context default are not running'])
  a!.cluster.reports.plugins.set('a', { loaded: [], contexts: [] })
  t.same(await problemsOn(a!), [])
})
