import t, { type Test } from 'tap'
import { startFormation } from '../../../plugins/cluster/formation.js'
import type { Administration, FormationStatus } from '../../../src/cluster/index.js'
import { loadConfiguration } from '../../../src/kernel/config/index.js'
import { ManualClock, silentLogger } from '../../../src/kernel/index.js'
import { NodeFileSystem } from '../../../src/storage/index.js'
import { createNodes, until } from '../../cluster/memory/memory-nodes.js'

async function form(t: Test, argv: string[], restarted?: Administration) {
  const administration = restarted ?? (await createNodes(t).start('node-1')).administration
  const warnings: unknown[] = []
  const clock = new ManualClock()
  const wait: FormationStatus = {}
  const address = { host: 'node-1', grpcPort: 8124, httpPort: 8024 }
  await startFormation(administration, {
    settings: loadConfiguration({ argv, env: {}, cwd: '/nowhere' }).settings,
    guard: {
      findMember: async () => undefined,
      findCluster: async () => undefined,
      bootstrapProvisionally: found => found(),
      onDiscarded: () => {}
    },
    fs: new NodeFileSystem(),
    clock,
    log: { ...silentLogger, warn: (text: unknown) => void warnings.push(text) },
    own: { ...address, name: 'node-1', internalHost: 'node-1', internalPort: 8224, tags: {}, disk: 1 },
    applyTemplate: () => Promise.reject(new Error('there is no template')),
    hasLeft: false,
    wait
  })
  return { clock, administration, wait, warnings }
}

t.test('standalone-dcb warns if the default context is a classic context', async t => {
  const dcb = ['--axoniq.axonserver.standalone-dcb=true']
  const classic = await form(t, ['--axoniq.axonserver.standalone=true'])
  t.match((await form(t, dcb, classic.administration)).warnings.join(), /standalone-dcb has no effect/)
  t.same((await form(t, [], classic.administration)).warnings, [])
})

t.test('a node that forms its cluster by itself says so before its first attempt has failed', async t => {
  const { clock, administration, wait } = await form(t, ['--axoniq.axonserver.autocluster.first=node-1'])
  t.match(wait.reason, /first attempt/)
  clock.advance(2000)
  await until('the node is in its cluster', () => wait.reason === undefined)
  t.ok(administration.isInitialised)
})

t.test('a standalone node refuses to start if it is also configured to form a cluster', async t => {
  const standalone = '--axoniq.axonserver.standalone=true'
  await t.rejects(form(t, [standalone, '--axoniq.axonserver.autocluster.first=node-2']), /are both set/)
  const directory = t.testdir({ 't.yml': 'axoniq.axonserver.cluster-template: { first: node-2 }' })
  const template = `--axoniq.axonserver.clustertemplate.path=${directory}/t.yml`
  await t.rejects(form(t, [standalone, template]), /also has a cluster template/)
})
