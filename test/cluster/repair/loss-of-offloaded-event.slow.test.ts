import t, { type Test } from 'tap'
import { source } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { BackupVolume, gapsIn } from '../../plugins/add-ons/backup/memory-backups.js'
import type { MemoryDisk } from '../memory/memory-node.js'
import { until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, recordOf, scrub, untilHealed, whileDown } from './corruption.js'

t.test(
  'a primary can read an offloaded segment after the SECONDARY has accepted the loss of one of its events',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' }, { secondaryTimeoutMs: 500 })
    await tiered.fill(35)
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    await tiered.untilFiles({ a: '---E', s: 'EEEE' })
    await whileDown(tiered, ['s'], fs => flip(fs, 12))
    t.same(await scrub(tiered, 's'), ['12'])
    t.same(await eventually(() => tiered.nodes.node('s').cluster.repair.acceptLoss(CONTEXT)), [[12, 13]])
    await tiered.restart('a')
    await untilHealed(tiered, 'a', 's')
    await tiered.untilRounds(3)
    t.same(await scrub(tiered, 'a'), [])
    t.equal(tiered.admin.health().severity, 'works')
    t.same(await tiered.read('a', 13).catch(String), range(13, 35))
  }
)

type Disk = MemoryDisk['fs']

async function offloaded(t: Test, { dcb = false, segmentBytes = 0 }): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(
    t,
    { a: 'PRIMARY', s: 'SECONDARY' },
    { dcb, secondaryTimeoutMs: 5000 }
  )
  if (segmentBytes > 0) tiered.nodes.segmentBytes.set('s', segmentBytes)
  await tiered.restart('s')
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E' })
  return tiered
}

async function offloadedAndCorrupt(...options: Parameters<typeof offloaded>): Promise<TieredNodes> {
  const tiered = await offloaded(...options)
  await whileDown(tiered, ['s'], fs => flip(fs, 12))
  t.same(await scrub(tiered, 's'), ['12'])
  return tiered
}

t.test('a primary that was not notified of the loss detects it on its next read', async t => {
  const tiered = await offloadedAndCorrupt(t, { segmentBytes: 100_000 })
  // Simulate a crash before the node notified the other members.
  const { integrity } = tiered.nodes.node('s').eventStore
  t.same(await eventually(() => integrity.acceptLoss({ name: CONTEXT, group: tiered.group })), [[12, 13]])
  await tiered.restart('a')
  await untilHealed(tiered, 'a', 's')
  t.same(await tiered.read('a'), range(0, 35))
  await tiered.admin.removeMember(CONTEXT, 's')
  await tiered.untilFiles({ a: 'EEEE' })
  t.same(await scrub(tiered, 'a'), [])
})

t.test('the lost event loses its tags on the primary too, and the next backup is complete', async t => {
  const tiered = await offloadedAndCorrupt(t, { dcb: true })
  t.same(await eventually(() => tiered.nodes.node('s').cluster.repair.acceptLoss(CONTEXT)), [[12, 13]])
  t.same(gapsIn(await new BackupVolume().create(tiered.nodes.node('a'), '1')), [])
  const criteria = [{ tags: ['n=12'] }, { tags: ['n=13'] }]
  t.same(await source(tiered.store('a'), { from: 0, criteria }), ['13'])
})

for (const [what, destroy, lost] of [
  ['a whole file', (fs: Disk) => fs.remove(fileOf(16)), [16, 32]],
  [
    "the records around the segment's end",
    (fs: Disk) => fs.zero(fileOf(0), recordOf(fs, 8).position, 20_000),
    [8, 12]
  ]
] as const)
  t.test(
    `a segment stays readable when a SECONDARY with different segment boundaries loses ${what}`,
    async t => {
      const tiered = await offloaded(t, { segmentBytes: 100_000 })
      await whileDown(tiered, ['s'], destroy)
      await scrub(tiered, 's')
      t.same(await eventually(() => tiered.nodes.node('s').cluster.repair.acceptLoss(CONTEXT)), [lost])
      await tiered.restart('a')
      await untilHealed(tiered, 'a', 's')
      t.same(await tiered.read('a'), range(0, 35))
    }
  )

t.test(
  'after the loss of a transformed file is accepted, the primaries get new replicas as documented',
  async t => {
    const tiered = await offloaded(t, { segmentBytes: 100_000 })
    const { admin, nodes, group } = tiered
    const applied = (name: string) => nodes.node(name).consensus.status(group)?.applied
    await transform(tiered.store('a'), new Map([[18, event('long', 18, 1018, 'erased')]]))
    await until('s has caught up', () => applied('s') === applied('a'))
    await whileDown(tiered, ['s'], fs => fs.remove(fileOf(16)))
    await scrub(tiered, 's')
    t.same(await eventually(() => nodes.node('s').cluster.repair.acceptLoss(CONTEXT)), [[16, 32]])

    await admin.setMember(CONTEXT, { node: 's', role: 'PRIMARY' })
    await eventually(() => admin.removeMember(CONTEXT, 'a'))
    await until('a has left', () => applied('a') === undefined)
    await admin.setMember(CONTEXT, { node: 'a', role: 'PRIMARY' })
    await tiered.untilEvent(34, 'a')
    await untilHealed(tiered, 'a', 's')
    t.same(await tiered.read('a'), range(0, 35))
  }
)
