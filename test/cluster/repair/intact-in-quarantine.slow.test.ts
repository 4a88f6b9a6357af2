import t from 'tap'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, range, TieredNodes } from '../retention/tiered-nodes.js'
import { flip, scrub } from './corruption.js'

t.test(
  'corruption found during an attestation is repaired from the quarantine of the requesting node',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
    const [a, x] = [tiered.nodes.node('a'), tiered.nodes.node('x')]
    await tiered.fill(25)
    await tiered.untilEvent(24, 'x')
    for (const node of [a, x]) await checkpointed(node, tiered.group)
    // Simulate a large store, where a scrub pass takes days.
    await a.eventStore.integrity.scrubber.stop()
    flip(a.disk.fs, 12)
    await tiered.admin.removeMember(CONTEXT, 'x')
    await until('a has repaired its file', () => a.cluster.repair.status.filesRepaired === 1)
    t.same(await tiered.read('a'), range(0, 25))
  }
)

t.test('a placeholder on the members does not justify purging the real event', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const a = tiered.nodes.node('a')
  await tiered.fill(25)
  await tiered.untilEvent(24, 'x')
  for (const name of ['a', 'x']) await checkpointed(tiered.nodes.node(name), tiered.group)
  const away = tiered.nodes.crash('x')
  await tiered.admin.removeMember(CONTEXT, 'x')
  await until('x is no longer a member', () => a.consensus.membershipOf(tiered.group)!.members.length === 1)
  flip(a.disk.fs, 12)
  t.same(await scrub(tiered, 'a'), ['12'])
  t.same(await a.cluster.repair.acceptLoss(CONTEXT), [[12, 13]])
  const x = await tiered.nodes.start('x', away)
  await until('x keeps its files', async () =>
    (await x.cluster.quarantine.list()).some(({ keptBecause }) =>
      /only a placeholder for the event with token 12/.test(keptBecause)
    )
  )
})

t.test('a quarantine entry that has only the same placeholder is purged', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const [a, x] = [tiered.nodes.node('a'), tiered.nodes.node('x')]
  await tiered.fill(25)
  await tiered.untilEvent(24, 'x')
  for (const node of [a, x]) {
    await checkpointed(node, tiered.group)
    flip(node.disk.fs, 12, 22)
  }
  for (const name of ['a', 'x']) await scrub(tiered, name)
  t.equal((await a.cluster.repair.acceptLoss(CONTEXT)).length, 2)
  await tiered.admin.removeMember(CONTEXT, 'x')
  await until('x has a quarantine entry', async () => (await x.cluster.quarantine.list()).length === 1)
  await until('x has purged the entry', async () => (await x.cluster.quarantine.list()).length === 0)
})
