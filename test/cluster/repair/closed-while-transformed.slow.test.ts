import t from 'tap'
import { event } from '../../eventstore/store-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { flip, untilFinding, untilHealed } from './corruption.js'

t.test(
  'the status explains how to replace a closed replica whose corrupt event has since been transformed',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
    await tiered.fill(5)
    await tiered.untilEvent(4, 'b')
    await checkpointed(tiered.nodes.node('b'), tiered.group)
    const disk = tiered.nodes.crash('b')
    flip(disk.fs, 2)
    await transform(tiered.store('a'), new Map([[2, event('long', 2, 1002, 'erased')]]))
    const { eventStore } = await tiered.nodes.start('b', disk)
    const finding = () => untilFinding(tiered, /1 of 2 replicas are intact/)
    await until('the repair has failed', async () =>
      (await finding()).meaning.includes('repair attempt failed')
    )
    t.match(
      (await finding()).remedy,
      /delete-node-from-context -c orders -n b.*add-node-to-context -c orders -n b -r PASSIVE_BACKUP/
    )

    await tiered.admin.removeMember(CONTEXT, 'b')
    await eventually(() => tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PASSIVE_BACKUP' }))
    await until('b has all events', () => eventStore.knownHead(CONTEXT) === 5)
    await untilHealed(tiered, 'b')
    t.strictSame(await tiered.read('b'), range(0, 5))
  }
)
