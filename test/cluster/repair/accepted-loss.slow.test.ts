import t from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { isFinished, transform } from '../../eventstore/transformations/transformation-fixture.js'
import { coldCopy } from '../memory/cold-copy.js'
import type { MemoryDisk } from '../memory/memory-node.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, recordOf, scrub, untilFinding, untilHealed, whileDown, write } from './corruption.js'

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

t.test(
  'accepting a loss takes no events from the backup of a deleted context with the same name',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    const { disk } = tiered.nodes.node('a')
    for (let n = 0; n < 15; n++)
      await tiered
        .store('a')
        .feature(aggregateFeature)
        .append([event('gone', n, 1000, 'secret'.repeat(1000))])
    await tiered.restart('a')
    await write(disk.fs, fileOf(0).replace('/events/', '/monday/contexts/'), disk.fs.contentOf(fileOf(0)))
    await tiered.admin.deleteContext(CONTEXT)
    await tiered.admin.createContext({ context: CONTEXT })
    await until('the context is open', () => tiered.has('a'))
    await tiered.fill(15)
    await tiered.restart('a')
    await disk.fs.remove(fileOf(0).replace(CONTEXT, `${CONTEXT}.2`))
    t.same(await scrub(tiered, 'a'), ['0-9'])
    const lost = await tiered.nodes
      .node('a')
      .cluster.repair.acceptLoss(CONTEXT, '/monday')
      .catch(() => undefined)
    t.notSame(lost, [], 'the result does not claim that nothing was lost')
    const served = await streamOf(tiered.store('a')).catch(() => [])
    t.equal(
      served.filter(text => text.includes('secret')).length,
      0,
      'no event of the deleted context is served'
    )
    const request = { aggregateId: 'long', initialSequence: 0, maxSequence: 0 }
    const { value = [] } = await tiered
      .store('a')
      .feature(aggregateFeature)
      .events(request)
      .next()
      .catch(() => ({ value: [] }))
    t.notOk((value as Buffer[])[0]?.includes('gone'), 'an aggregate gets no events from another aggregate')
  }
)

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
