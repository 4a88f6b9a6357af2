import t from 'tap'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { flip, scrub, untilFinding, untilHealed, whileDown } from './corruption.js'

t.test('an accepted loss also applies to a member that has not detected its corruption yet', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  await tiered.fill(25)
  await tiered.untilEvent(24, 'b')
  await whileDown(tiered, ['a', 'b'], fs => flip(fs, 12))
  // Simulate a large store, where a scrub pass takes days.
  await tiered.nodes.node('b').eventStore.integrity.scrubber.stop()
  await untilHealed(tiered, 'a', 'b')
  t.same(await scrub(tiered, 'a'), ['12'])
  await untilFinding(tiered, /^Event 12 of orders: no replica is intact/)
  t.same(await tiered.nodes.node('a').cluster.repair.acceptLoss(CONTEXT), [[12, 13]])
  await tiered.restart('b')
  t.same(await scrub(tiered, 'b'), [])
})
