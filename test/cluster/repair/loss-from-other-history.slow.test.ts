import t from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { coldCopy } from '../memory/cold-copy.js'
import type { MemoryDisk } from '../memory/memory-node.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, recordOf, scrub, whileDown, write } from './corruption.js'

/** Like `TieredNodes.fill`, but with a different payload of the same length. */
async function fillOther(tiered: TieredNodes, count: number): Promise<void> {
  const store = tiered.store('a')
  for (let n = store.lastToken() + 1; n < count; n++)
    await eventually(() =>
      store.feature(aggregateFeature).append([event('long', n, 1000 + n, 'other'.repeat(1200))])
    )
}

/** Destroys the headers of these records. */
function zeroHeaders(fs: MemoryDisk['fs'], ...tokens: number[]): void {
  for (const { path, position } of tokens.map(token => recordOf(fs, token))) fs.zero(path, position, 48)
}

for (const forkedEvents of [7, 14])
  t.test(`accepting a loss takes no events from a forked member that has ${forkedEvents} events`, async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
    const { nodes, group } = tiered
    await tiered.fill(5)
    const copy = await coldCopy(nodes, 'a')
    await fillOther(tiered, forkedEvents)
    await tiered.untilEvent(forkedEvents - 1, 'b')
    await checkpointed(nodes.node('b'), group)
    const forked = nodes.crash('b')
    nodes.crash('a')
    await nodes.start('a', copy)
    await tiered.fill(25)
    await whileDown(tiered, ['a'], fs => zeroHeaders(fs, 6, 7))
    const b = await nodes.start('b', forked)
    await until('b has stopped', () => b.consensus.status(group)?.fork !== undefined)
    t.same(await scrub(tiered, 'a'), ['6-7'])
    const { cluster, disk } = nodes.node('a')
    await t.rejects(cluster.repair.acceptLoss(CONTEXT), /b: its history has forked/)
    t.notOk(disk.fs.contentOf(fileOf(0)).includes('other'))

    await tiered.admin.removeMember(CONTEXT, 'b')
    t.same(await eventually(() => cluster.repair.acceptLoss(CONTEXT)), [[6, 8]])
    t.notOk(disk.fs.contentOf(fileOf(0)).includes('other'))
  })

t.test('a directory from another context is rejected, even if it has also lost a record header', async t => {
  const other = await TieredNodes.form(t, { a: 'PRIMARY' })
  await fillOther(other, 15)
  await whileDown(other, ['a'], fs => zeroHeaders(fs, 5))
  const foreign = other.nodes.node('a').disk.fs.contentOf(fileOf(0))

  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(15)
  await whileDown(tiered, ['a'], fs => zeroHeaders(fs, 3, 4, 5))
  const { cluster, disk } = tiered.nodes.node('a')
  await write(disk.fs, fileOf(0).replace(`/events/${CONTEXT}/`, '/monday/'), foreign)
  t.same(await scrub(tiered, 'a'), ['3-5'])
  await t.rejects(cluster.repair.acceptLoss(CONTEXT, '/monday'), /different transactions at token/)
  t.notOk(disk.fs.contentOf(fileOf(0)).includes('other'))
  t.same(await cluster.repair.acceptLoss(CONTEXT), [[3, 6]])
})
