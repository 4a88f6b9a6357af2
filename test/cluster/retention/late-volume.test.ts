import t from 'tap'
import { autocluster } from '../../../src/cluster/index.js'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { silentLogger } from '../../../src/kernel/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from './tiered-nodes.js'

/** Starts a node without its data and runs `autocluster` on it. Returns the reason why it is waiting, or undefined once it has joined. */
async function startEmpty({ nodes }: TieredNodes, name: string): Promise<string | undefined> {
  const { administration } = await nodes.start(name)
  const outcomes: (string | undefined)[] = []
  void autocluster({
    first: { host: 'a', port: 8224 },
    own: { host: name, port: 8224 },
    contexts: [],
    administration,
    guard: {
      findCluster: async () => undefined,
      findMember: async () => undefined,
      bootstrapProvisionally: bootstrap => bootstrap()
    },
    policy: { peers: [], mayTakeOver: false },
    clock: virtualTime,
    log: silentLogger,
    onWaiting: reason => void outcomes.push(reason)
  })
  await until(`${name} has joined or is waiting`, () => outcomes.length > 0)
  return outcomes[0]
}

t.test(
  'a SECONDARY without its volumes does not rejoin automatically, and resumes once they are back',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY', p: 'PASSIVE_BACKUP' })
    const { nodes } = tiered
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    nodes.crash('p')
    t.equal(await startEmpty(tiered, 'p'), undefined, 'a node in another role does rejoin')
    const volumes = nodes.crash('s')
    t.match(await startEmpty(tiered, 's'), /s is a SECONDARY of orders.*mount it.*register-node/)
    await tiered.fill(35)
    await until('the status gives the remedy', () =>
      tiered.admin
        .health()
        .findings.some(({ remedy }) => /volume of s is not mounted.*register-node/.test(remedy))
    )
    t.equal(tiered.files('a'), 'EEEE')
    nodes.crash('s')
    await nodes.start('s', volumes)
    await tiered.untilFiles({ a: '---E', s: 'EEEE' })
    t.same(await tiered.read('a'), range(0, 35))
  }
)

t.test('nothing is offloaded to a node that lacks the directory of another context', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
  const { nodes } = tiered
  await tiered.admin.createContext({ context: 'other', roles: [{ node: 's', role: 'PRIMARY' }] })
  await eventually(async () =>
    nodes
      .node('s')
      .eventStore.get('other')
      .feature(aggregateFeature)
      .append([event('x', 0)])
  )
  await checkpointed(nodes.node('s'), ...nodes.node('s').consensus.groups())
  const disk = nodes.crash('s')
  for (const path of disk.fs.paths) if (path.startsWith('/events/')) disk.fs.put(path, undefined)
  await nodes.start('s', disk)
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilProblem('a', /SECONDARY s .*the directory of context other is missing/)
  t.equal(tiered.files('a'), 'EEEE')
})
