import t from 'tap'
import { AdminGroup } from '../../src/cluster/metadata/admin-group.js'
import { CHANGE_SCHEMA } from '../../src/cluster/metadata/schema.js'
import type { GroupPosition } from '../../src/consensus/index.js'
import type { CheckpointParticipant } from '../../src/eventstore/core/checkpointer.js'
import type { EventStore, GroupCheckpoint, Sequencer } from '../../src/eventstore/index.js'
import { silentLogger } from '../../src/kernel/index.js'
import { createNodes } from './memory/memory-nodes.js'

t.test('a checkpoint written before the configuration arrives records that the node is joining', async t => {
  let participant: CheckpointParticipant | undefined
  let written: GroupCheckpoint | undefined
  let applied: GroupPosition = { index: 0, term: 0 }
  const removed: number[] = []
  const checkpointer = {
    add: (added: CheckpointParticipant) => {
      participant = added
    },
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
