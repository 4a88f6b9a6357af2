import t from 'tap'
import { ClusterMetadata } from '../../src/cluster/metadata/cluster-metadata.js'
import { LocalReplicas } from '../../src/cluster/replicas/local-replicas.js'
import type { OrphanedReplicas } from '../../src/cluster/replicas/orphaned-replicas.js'
import type { ContextDefinition, EventStore } from '../../src/eventstore/index.js'
import { ManualClock, silentLogger, systemClock } from '../../src/kernel/index.js'
import { Gate } from './memory/gate.js'
import { until } from './memory/memory-nodes.js'

const node = {
  name: 'a',
  host: 'a',
  grpcPort: 8124,
  httpPort: 8024,
  internalHost: 'a',
  internalPort: 8224,
  tags: {},
  disk: 1
}

t.test('a change that arrives during the start waits until all contexts on disk are open', async t => {
  const metadata = new ClusterMetadata()
  metadata.apply({ kind: 'initialise', cluster: 'c', node, contexts: ['default', 'orders'] })
  const calls: string[] = []
  const gate = new Gate()
  const eventStore = {
    has: () => true,
    openContext: ({ name }: ContextDefinition) => {
      calls.push(`open ${name}`)
      return gate.opened
    },
    createContext: async ({ name }: ContextDefinition) => void calls.push(`create ${name}`)
  }
  const contexts = new LocalReplicas({
    metadata: () => metadata,
    ownName: () => 'a',
    eventStore: eventStore as unknown as EventStore,
    clock: systemClock,
    log: silentLogger,
    returning: { isReady: async () => true, keepOnly: () => {} },
    orphans: { has: () => false } as unknown as OrphanedReplicas,
    isFenced: () => false,
    continueReplica: async () => false,
    stopGroup: async () => {},
    created: () => {},
    ownIdIn: group => metadata.membersOf(metadata.contexts.find(other => other.group === group)!)[0]!.id,
    isRemoved: async () => false
  })
  const early = contexts.follow()
  const started = contexts.open(new Set([metadata.find('default')!.group]), new Map())
  const late = contexts.follow()
  gate.open()
  await Promise.all([early, started, late])
  t.same(calls, ['open default', 'create orders'], 'nothing is opened twice')
})

t.test('a removal that fails is repeated later, without waiting for another change', async t => {
  const metadata = new ClusterMetadata()
  metadata.apply({ kind: 'initialise', cluster: 'c', node, contexts: ['default'] })
  const clock = new ManualClock()
  const removed: string[] = []
  let isBusy = true
  const eventStore = {
    deleteContext: async ({ name }: ContextDefinition) => {
      if (isBusy) throw new Error('EBUSY: a backup reads the file')
      removed.push(name)
    }
  }
  const contexts = new LocalReplicas({
    metadata: () => metadata,
    ownName: () => 'a',
    eventStore: eventStore as unknown as EventStore,
    clock,
    log: silentLogger,
    returning: { isReady: async () => true, keepOnly: () => {} },
    orphans: { has: () => false } as unknown as OrphanedReplicas,
    isFenced: () => false,
    continueReplica: async () => false,
    stopGroup: async () => {},
    created: () => {},
    ownIdIn: () => 1,
    isRemoved: async () => false
  })
  await t.rejects(contexts.remove([metadata.find('default')!]), /EBUSY/)
  t.equal(contexts.isBehind, true, 'after a restart the change must be applied again')
  isBusy = false
  await until('the context is removed', () => {
    clock.advance(1000)
    return removed.length > 0
  })
  t.same([removed, contexts.isBehind], [['default'], false])
})
