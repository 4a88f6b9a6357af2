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

t.test('a member that fails to accept a loss is named, and can then accept it by itself', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  await tiered.fill(25)
  await tiered.untilEvent(24, 'b')
  await whileDown(tiered, ['a', 'b'], fs => flip(fs, 12))
  for (const name of ['a', 'b']) t.same(await scrub(tiered, name), ['12'])
  const { repair } = tiered.nodes.node('b').cluster
  const { acceptLoss } = repair.integrity
  repair.integrity.acceptLoss = () => Promise.reject(new Error('failed'))
  await t.rejects(tiered.nodes.node('a').cluster.repair.acceptLoss(CONTEXT), {
    code: 'AXONIQ-7000',
    message: /corrupt events on b .*Run the same command against b/
  })
  repair.integrity.acceptLoss = acceptLoss
  await repair.acceptLoss(CONTEXT)
  for (const name of ['a', 'b']) t.same(await scrub(tiered, name), [])
})
