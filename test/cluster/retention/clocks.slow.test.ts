import t from 'tap'
import { DELETES_LAST_COPY_PROPERTY, RETENTION_TIME_PROPERTY } from '../../../src/cluster/index.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, DAY_MS, DELETING, HOUR_MS, TieredNodes } from './tiered-nodes.js'

/** Advances the clocks, and waits until retention on node `a` has acted on the new time. */
async function pass(tiered: TieredNodes, ms: number): Promise<void> {
  tiered.nodes.clocks.pass(ms)
  await tiered.untilRounds(2)
}

function suspension(tiered: TieredNodes, node = 'a'): string {
  const { findings } = tiered.nodes.node(node).administration.health()
  return findings.find(({ kind }) => kind === 'deletionSuspended')?.meaning ?? ''
}

for (const wrong of ['a', 'p'])
  for (const days of [365, -365])
    t.test(`three nodes delete on time while the clock of ${wrong} is off by ${days} days`, async t => {
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP', other: '' })
      const { aheadMs } = tiered.nodes.clocks
      // Test the risky directions: a slow clock while events are written, and a fast clock while they may expire.
      if (days < 0) aheadMs.set(wrong, days * DAY_MS)
      await tiered.fill(15)
      await tiered.admin.updateContext(CONTEXT, DELETING)
      await tiered.untilMarked(15)
      aheadMs.set(wrong, Math.max(0, days) * DAY_MS)
      await pass(tiered, 29 * DAY_MS)
      t.same([tiered.store('a').firstToken(), suspension(tiered)], [0, ''])
      tiered.nodes.clocks.pass(DAY_MS + HOUR_MS)
      await tiered.untilFiles({ a: '', p: '' })
    })

for (const days of [365, -365])
  t.test(`two nodes suspend deletion and report it while one clock is off by ${days} days`, async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP' })
    const { aheadMs } = tiered.nodes.clocks
    await tiered.fill(5)
    await tiered.admin.updateContext(CONTEXT, DELETING)
    await tiered.untilMarked(5)
    aheadMs.set('a', days * DAY_MS)
    await tiered.fill(15)
    await pass(tiered, 10 * DAY_MS)
    const reason = new RegExp(
      `In orders, no majority.*seen from a, p is 365 days ${days > 0 ? 'behind' : 'ahead'}`
    )
    await until('both nodes report the reason', () =>
      ['a', 'p'].every(node => reason.test(suspension(tiered, node)))
    )
    t.match(tiered.logged('deletion by age is suspended')[0], { context: CONTEXT, reason: /no majority/ })
    t.equal(tiered.store('a').firstToken(), 0)
    aheadMs.clear()
    await tiered.untilMarked(15)
    await until('the status is healthy', () => tiered.admin.health().severity === 'works')
    t.ok(tiered.logged('deletion by age has resumed').length > 0)
    await pass(tiered, 21 * DAY_MS)
    t.equal(
      tiered.store('a').firstToken(),
      5,
      'the events written under the wrong clock have not expired yet'
    )
  })

t.test('a single node deletes nothing because of a clock that is wrong for less than an hour', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { aheadMs } = tiered.nodes.clocks
  aheadMs.set('a', -365 * DAY_MS)
  await tiered.fill(15)
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await tiered.untilRounds(2)
  await pass(tiered, HOUR_MS / 2)
  aheadMs.clear()
  await tiered.untilMarked(15)
  aheadMs.set('a', 365 * DAY_MS)
  await pass(tiered, HOUR_MS / 2)
  await until('the status reports the reason', () => /the clock has jumped/.test(suspension(tiered)))
  await tiered.restart('a')
  await tiered.untilRounds(2)
  await pass(tiered, HOUR_MS / 2)
  t.equal(tiered.store('a').firstToken(), 0)
})

t.test('a node that keeps restarting within its hold period reports that it cannot delete', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const restartAfter = async (ms: number) => {
    await pass(tiered, ms)
    await tiered.restart('a')
    await tiered.untilRounds(5)
  }
  await tiered.fill(15)
  await tiered.admin.updateContext(CONTEXT, { ...DELETING, [RETENTION_TIME_PROPERTY]: '1h' })
  await tiered.untilRounds(2)
  for (const _ of [1, 2]) await restartAfter(0.75 * HOUR_MS)
  t.equal(suspension(tiered), '', 'a few restarts are not a problem')
  for (const _ of [3, 4]) await restartAfter(0.75 * HOUR_MS)
  t.equal(tiered.store('a').firstToken(), 0)
  t.match(suspension(tiered), /In orders, the leader has not stayed up for a whole hold period since 2/)
  await tiered.untilDeleted(15)
  await until('the status is healthy', () => tiered.admin.health().severity === 'works')
  await tiered.fill(20)
  await restartAfter(0)
  t.equal(suspension(tiered), '', 'a completed hold period is forgotten')
})

t.test('a shortened retention time can be reverted for an hour', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(5)
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await tiered.untilMarked(5)
  await pass(tiered, 20 * DAY_MS)
  await tiered.admin.updateContext(CONTEXT, { [RETENTION_TIME_PROPERTY]: '90m' })
  await tiered.untilRounds(2)
  await pass(tiered, HOUR_MS / 2)
  t.equal(tiered.store('a').firstToken(), 0)
  tiered.nodes.clocks.pass(HOUR_MS / 2)
  await tiered.untilFiles({ a: '' })
})

t.test(
  'a retention time without a unit is rejected, and a stored one suspends deletion when the SECONDARY leaves',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
    const { admin } = tiered
    const refusal = { code: 'AXONIQ-2311', message: /Nothing was changed.*with a unit, not "90"/ }
    const bare = { ...DELETING, [RETENTION_TIME_PROPERTY]: '90' }
    await t.rejects(admin.createContext({ context: 'other', metaData: bare }), refusal)
    await admin.updateContext(CONTEXT, { [RETENTION_TIME_PROPERTY]: '90' })
    await t.rejects(admin.updateContext(CONTEXT, { [DELETES_LAST_COPY_PROPERTY]: 'true' }), refusal)
    await admin.updateContext(CONTEXT, DELETING)
    await t.rejects(admin.updateContext(CONTEXT, { [RETENTION_TIME_PROPERTY]: '90' }), refusal)
    await tiered.fill(15)
    // Store the value as an earlier release would have, without validation.
    await tiered.nodes
      .node('a')
      .cluster.changes.send({ kind: 'updateContext', name: CONTEXT, metaData: bare })
    await tiered.untilFiles({ a: '-E' })
    await tiered.untilMarked(10)
    await admin.removeMember(CONTEXT, 's')
    await until('the status reports the reason', () => /with a unit, not "90"/.test(suspension(tiered)))
    await tiered.untilFiles({ a: 'EE', s: '' })
    await admin.updateContext(CONTEXT, { [RETENTION_TIME_PROPERTY]: '90ms' })
    await tiered.untilFiles({ a: '' })
  }
)
