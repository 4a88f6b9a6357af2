import t, { type Test } from 'tap'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { BackupVolume, gapsIn } from '../../plugins/add-ons/backup/memory-backups.js'
import { deleteStep } from '../../support/store-calls.js'
import { until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, scrub, whileDown } from './corruption.js'

/** Forms a cluster in which the events before token 20 are deleted, and the first file on `p` starts at token 16. */
async function partlyDeleted(t: Test): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP' }, { secondaryTimeoutMs: 500 })
  tiered.nodes.segmentBytes.set('p', 100_000)
  await tiered.restart('p')
  await tiered.fill(25)
  await tiered.deleteFullSegments()
  await tiered.untilFiles({ a: 'E', p: 'E' })
  await until('p has deleted the old events', () => tiered.store('p').firstToken() === 20)
  return tiered
}

t.test('corruption in a deleted event affects neither the health status nor backups', async t => {
  const tiered = await partlyDeleted(t)
  await whileDown(tiered, ['p'], fs => flip(fs, 17))
  t.same(await scrub(tiered, 'p'), [])
  await until('the cluster is healthy', () => tiered.admin.health().severity === 'works')
  t.same(gapsIn(await new BackupVolume().create(tiered.nodes.node('p'), '1')), [])
})

t.test('a file is repaired even if some of its corrupt events are deleted on every member', async t => {
  const tiered = await partlyDeleted(t)
  await whileDown(tiered, ['p'], fs => fs.zero(fileOf(16), 0, 40_000))
  t.same(await scrub(tiered, 'p'), [])
  t.same(await eventually(() => tiered.read('p', 20)), range(20, 25))
})

t.test('a missing file of a partly deleted segment is recreated', async t => {
  const tiered = await partlyDeleted(t)
  await whileDown(tiered, ['p'], fs => fs.remove(fileOf(16)))
  t.same(await scrub(tiered, 'p'), [])
  await tiered.restart('p')
  t.same(await streamOf(tiered.store('p'), 20), await streamOf(tiered.store('a'), 20))
  t.same(await eventually(() => tiered.read('p', 20)), range(20, 25))
})

t.test('the loss of an event that is not deleted must be accepted by an operator', async t => {
  const tiered = await partlyDeleted(t)
  await whileDown(tiered, ['a', 'p'], (fs, i) => flip(fs, ...(i === 0 ? [22] : [17, 22])))
  t.same(await scrub(tiered, 'p'), ['22'])
  t.same(await eventually(() => tiered.nodes.node('p').cluster.repair.acceptLoss(CONTEXT)), [[22, 23]])
})

t.test('a partly deleted stub is replaced by a file with its remaining events', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' }, { secondaryTimeoutMs: 500 })
  tiered.nodes.segmentBytes.set('s', 100_000)
  await tiered.restart('s')
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E', s: 'EEE' })
  // Deletion starts as soon as the SECONDARY's removal is requested, which may be before the primaries have fetched their files back.
  t.ok(await deleteStep(tiered.store('a'), 17))
  await tiered.untilFiles({ s: 'EE', a: 'E-E' })
  await tiered.restart('a')
  t.same(await eventually(() => tiered.read('a', 17)), range(17, 35))
  await tiered.admin.removeMember(CONTEXT, 's')
  await tiered.untilFiles({ a: 'EEE' })
})

t.test('a corrupt deleted event in the active segment does not keep the only replica closed', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(8)
  t.ok(await deleteStep(tiered.store('a'), 4))
  await whileDown(tiered, ['a'], fs => flip(fs, 2))
  t.same(await eventually(() => tiered.read('a', 4)), range(4, 8))
})
