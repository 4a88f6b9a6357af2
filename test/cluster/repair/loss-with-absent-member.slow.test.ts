import t from 'tap'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { isFinished, transform } from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { flip, scrub, untilHealed, whileDown } from './corruption.js'

t.test('the loss of events in a transformed segment is not accepted while a member is down', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  await tiered.fill(15)
  await tiered.untilEvent(14, 'b')
  await transform(tiered.store('a'), new Map([[3, event('long', 3, 1003, 'erased')]]))
  await until(
    'b has rewritten the segment',
    () => tiered.store('b').state.segments.segmentOf(0).version === 1 && isFinished(tiered.store('b'))
  )
  const before = await streamOf(tiered.store('a'))
  await checkpointed(tiered.nodes.node('b'), tiered.group)
  const ofB = tiered.nodes.crash('b')
  await whileDown(tiered, ['a'], fs => flip(fs, 7))
  t.same(await scrub(tiered, 'a'), ['7'])
  await t.rejects(tiered.nodes.node('a').cluster.repair.acceptLoss(CONTEXT), /may still have the events/)
  await tiered.nodes.start('b', ofB)
  await untilHealed(tiered, 'a', 'b')
  for (const name of ['a', 'b'])
    t.ok((await streamOf(tiered.store(name)))[7] === before[7], `${name} has event 7`)
})
