import t from 'tap'
import { autocluster } from '../../src/cluster/index.js'
import { BootstrapGuard } from '../../src/cluster/membership/bootstrap-guard.js'
import { AdminGroup } from '../../src/cluster/metadata/admin-group.js'
import { CHANGE_SCHEMA } from '../../src/cluster/metadata/schema.js'
import type { GroupPosition } from '../../src/consensus/index.js'
import type { CheckpointParticipant } from '../../src/eventstore/core/checkpointer.js'
import type { EventStore, GroupCheckpoint, Sequencer } from '../../src/eventstore/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import type { MemoryNode } from './memory/memory-node.js'
import { createNodes, until } from './memory/memory-nodes.js'

t.test('a checkpoint written before the configuration arrives records that the node is joining', async t => {
  let participant: CheckpointParticipant | undefined
  let written: GroupCheckpoint | undefined
  let applied: GroupPosition = { index: 0, term: 0 }
  const removed: number[] = []
  const checkpointer = {
    add: (added: CheckpointParticipant) => {
      participant = added
    },
    newest: () => written,
    replace: async (_: number, checkpoint: GroupCheckpoint) => {
      written = checkpoint
    }
  }
  const sequencer = {
    start: async (_group: number, _machine: unknown, position: GroupPosition) => {
      applied = position
    },
    applied: () => applied,
    remove: (group: number) => void removed.push(group)
  }
  const options = {
    eventStore: { checkpointer } as unknown as EventStore,
    sequencer: sequencer as unknown as Sequencer,
    consensus: { membershipOf: () => undefined },
    log: silentLogger,
    onChange: async () => {},
    schema: CHANGE_SCHEMA,
    onContextsDeleted: () => {}
  }
  const admin = new AdminGroup(options)
  await admin.open(undefined, undefined)
  await admin.join({ kind: 'joining', cluster: 'c1', member: 7, nodes: { a: { host: 'a', port: 8224 } } })
  // The node has applied the first entries of the group, but the configuration has not arrived yet.
  applied = { ...applied, index: 2, term: 1 }
  const { position, payload } = participant!.cut() ?? written!
  const again = new AdminGroup(options)
  await again.open({ position, payload }, undefined)
  t.same(
    removed,
    [],
    'the group is kept, because otherwise the node would return under the same id with an empty log'
  )
  t.match(again.membershipState, { kind: 'joining', member: 7 })
})

t.test(
  'a bootstrapping node that crashes between a checkpoint and initialisation can restart repeatedly',
  async t => {
    const nodes = createNodes(t)
    const { cluster, eventStore } = await nodes.start('a')
    await cluster.admin.bootstrap()
    await eventStore.checkpointer.run()
    await nodes.restart('a')
    // Startup has removed the log. Wait until the removal is durable.
    await nodes.node('a').journal.recreateGroup(0)
    const { administration } = await nodes.restart('a')
    await administration.initialise(['default'])
    t.ok((await nodes.restart('a')).cluster.admin.metadata.find('default'))
  }
)

t.test('the first node bootstraps its cluster as soon as its disk has free space', async t => {
  const clock = new ManualClock()
  const own = { host: 'a', port: 8224 }
  const reasons: (string | undefined)[] = []
  let isFull = true
  const administration = {
    node: 'a',
    isInitialised: false,
    join: async () => {},
    initialise: async () => {
      if (isFull) throw new Error('the disk is full')
      administration.isInitialised = true
    }
  }
  const formed = autocluster({
    first: own,
    own,
    contexts: ['default'],
    administration,
    guard: {
      findCluster: async () => undefined,
      findMember: async () => undefined,
      bootstrapProvisionally: bootstrap => bootstrap()
    },
    policy: { peers: [], mayTakeOver: false },
    clock,
    log: silentLogger,
    onWaiting: reason => void reasons.push(reason)
  })
  const passing = setInterval(() => clock.advance(1000), 1)
  t.teardown(() => clearInterval(passing))
  await Promise.race([formed, until('the reason for waiting is reported', () => reasons.length > 0)])
  isFull = false
  await formed
  t.same([reasons[0], reasons.at(-1)], ['the disk is full', undefined])
})

function callFromOldCluster(node: MemoryNode): void {
  for (const listener of node.link.handshakeListeners)
    listener({ node: 'b', address: { host: 'b', port: 8224 }, cluster: 'old', target: node.name })
}

t.test('a node that crashes while abandoning a provisional bootstrap restarts as a new node', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  await until('the context is idle', () => a.eventStore.get('default').state.featureVersion >= 3)
  await a.cluster.bootstrapGuard.bootstrapProvisionally(async () => {})
  a.eventStore.removal.quarantineContext = () => new Promise(() => {})
  callFromOldCluster(a)
  await until('a is leaving', () => a.cluster.admin.membershipState?.kind === 'leaving')
  const { cluster } = await nodes.restart('a')
  t.equal(
    cluster.admin.membershipState,
    undefined,
    'the node has no membership state, so autocluster still applies to it'
  )
})

t.test('a DNS failure does not prove that the peers are absent', async t => {
  const a = await createNodes(t).start('a')
  const guard = new BootstrapGuard({
    ...(a.cluster.bootstrapGuard as unknown as { options: ConstructorParameters<typeof BootstrapGuard>[0] })
      .options,
    resolve: () => Promise.reject(Object.assign(new Error('getaddrinfo EAI_AGAIN'), { code: 'EAI_AGAIN' }))
  })
  await t.rejects(guard.findCluster({ peers: [{ host: 'b', port: 8224 }], mayTakeOver: false }))
})

t.test('a node that requires a restore bootstraps no cluster, but finds an existing one', async t => {
  const nodes = createNodes(t)
  const [a, b] = [await nodes.start('a'), await nodes.start('b')]
  const policy = { peers: [{ host: 'b', port: 8224 }], mayTakeOver: false, requiresRestore: true }
  await t.rejects(a.cluster.bootstrapGuard.findCluster(policy), /will not bootstrap an empty one/)
  await b.administration.initialise(['default'])
  t.same(await a.cluster.bootstrapGuard.findCluster(policy), policy.peers[0])
})
