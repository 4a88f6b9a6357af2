import t from 'tap'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { flip, untilHealed } from './corruption.js'

t.test(
  "a closed replica is repaired from a leaving member whose removal needs that replica's vote",
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', other: '' })
    const { nodes, admin, group } = tiered
    await tiered.fill(5)
    await tiered.untilEvent(4, 'b')
    await checkpointed(nodes.node('b'), group)
    const disk = nodes.crash('b')
    flip(disk.fs, 2)
    const { fs } = nodes.node('a').disk
    const unreadable = new Error('the disk of a is busy')
    fs.injectFault((operation, path) =>
      operation === 'read' && path.endsWith('.events') ? unreadable : undefined
    )
    const { cluster, eventStore } = await nodes.start('b', disk)
    await admin.removeMember(CONTEXT, 'a')
    const { metadata } = cluster.admin
    await until('b knows of the removal', () => metadata.membersOf(metadata.find(CONTEXT)!).length === 1)
    t.ok(eventStore.corruptContexts.has(CONTEXT))
    fs.injectFault(undefined)
    await untilHealed(tiered, 'b')
    t.same(await eventually(() => tiered.read('b')), range(0, 5))
  }
)
