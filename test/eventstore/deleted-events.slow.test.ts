import t from 'tap'
import { UNCHECKPOINTED_BYTES_MAX } from '../../src/eventstore/core/apply-throttle.js'
import { encodeEntry } from '../../src/eventstore/core/entry.js'
import { encodeSortable } from '../../src/eventstore/core/state/keys.js'
import { DcbEntry } from '../../src/eventstore/features/dcb/dcb-entries.js'
import { RetentionEntry } from '../../src/eventstore/features/retention/retention-entries.js'
import {
  aggregateFeature,
  type ContextStore,
  dcbFeature,
  deletionFeature,
  retentionFeature,
  snapshotFeature
} from '../../src/eventstore/index.js'
import { SeededRandom } from '../../src/storage/testing.js'
import { scanEvent, wrapMessage } from '../../src/wire/index.js'
import { type PlainSelection, sourceRequest, tagsRequest } from '../support/dcb-messages.js'
import { becomes } from '../support/retry.js'
import { aggregateEvents, deleteStep } from '../support/store-calls.js'
import { sourceEvents, streamEvents } from './batches.js'
import { append, dcbDisk, idOf, source } from './dcb/dcb-fixture.js'
import { ReferenceStore } from './dcb/reference-store.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member, type MemberOptions, streamOf, transferState } from './transfer-fixture.js'
import { beginApplying } from './transformations/transformation-fixture.js'

const DELETED = { code: 'AXONIQ-9000', message: /Retention has deleted/ }
const CONFLICT = { code: 'AXONIQ-2000' }
const tagged = (id: string, ...tags: string[]) => ({ id, name: 'Happened', tags })
const withTag = (tag: string, from = 0) => ({ from, criteria: [{ tags: [tag] }] })

async function open(options: MemberOptions): Promise<Member> {
  const member = await Member.open(options)
  member.machine.useFeatureVersion!(member.machine.featureVersionMax!)
  return member
}

/** Deletes the events before a token (by default, all of them), and returns the number of log entries used. */
async function deleteBefore(store: ContextStore, token?: number): Promise<number> {
  const retention = store.feature(retentionFeature)
  const before = token ?? (await retention.sealSegment())
  let steps = 0
  for (; store.firstToken() < before; steps++) await deleteStep(store, before)
  return steps
}

async function numbers(store: ContextStore, aggregateId: string, more = {}): Promise<number[]> {
  const request = { aggregateId, initialSequence: 0, maxSequence: 0, allowSnapshots: false, ...more }
  const found: number[] = []
  for await (const batch of aggregateEvents(store, request))
    found.push(...batch.map(bytes => scanEvent(bytes).sequenceNumber))
  return found
}

t.test('sealing closes the active segment on every replica, unless it is empty', async t => {
  const history = new GroupHistory()
  const { store } = await open(dcbDisk(history))
  const follower = await open(dcbDisk(history, { segmentBytesMax: 1024 * 1024 }))
  t.equal(await store.feature(retentionFeature).sealSegment(), 0)
  for (let n = 0; n < 5; n++) await append(store, [{ ...tagged('e'), payloadBytes: 3000 }])
  t.same(
    [
      await store.feature(retentionFeature).sealSegment(),
      await store.feature(retentionFeature).sealSegment()
    ],
    [5, 5]
  )
  await follower.sequencer.follow(history.lastIndex)
  t.same(
    [store, follower.store].map(({ state }) => state.segments.sealed().map(({ lastToken }) => lastToken)),
    [[1, 3, 4], [4]]
  )
  store.state.featureVersion = 3
  await t.rejects(store.feature(retentionFeature).sealSegment(), /Upgrade and start all/)
})

for (const kind of ['classic', 'DCB', 'converted before', 'converted between', 'converted afterwards'])
  t.test(`an aggregate is read completely or not at all: ${kind}`, async t => {
    const options = { ...dcbDisk(), dcb: kind === 'DCB' }
    const { store, eventStore } = await open(options)
    const aggregates = store.feature(aggregateFeature)
    const snapshots = store.feature(snapshotFeature)
    const convert = (when: string) => kind === `converted ${when}` && eventStore.convertContext(store.options)
    await convert('before')
    // Sequence numbers equal tokens here, so that they are the same in every kind of context.
    await aggregates.append([event('cut', 0), event('cut', 1)])
    await convert('between')
    await aggregates.append([2, 3, 4, 5].map(n => event('cut', n)))
    await aggregates.append([event('whole', 0)])
    await snapshots.append(event('cut', 2))
    // Stop in the middle of a transaction and a segment, as happens between two deletion steps.
    await deleteBefore(store, 4)
    await convert('afterwards')
    for (const more of [{}, { initialSequence: 3 }, { maxSequence: 1 }, { allowSnapshots: true }])
      await t.rejects(numbers(store, 'cut', more), DELETED, JSON.stringify(more))
    t.same(await numbers(store, 'cut', { initialSequence: 4 }), [4, 5])
    await snapshots.append(event('cut', 3))
    t.same(await numbers(store, 'cut', { allowSnapshots: true }), [3, 4, 5])
    t.equal((await numbers(store, 'whole')).length, 1)
    if (store.feature(dcbFeature).isActive) await t.rejects(source(store, withTag('Order=cut')), DELETED)
    else t.equal(await aggregates.firstRemainingSequence('cut'), 4)

    await deleteBefore(store)
    await t.rejects(numbers(store, 'cut', { allowSnapshots: true }), DELETED)
    t.equal(await aggregates.highestSequence('cut'), 5)
    t.equal(await store.tokenAt(0), 7)
    for (const sequence of [0, 5]) await t.rejects(aggregates.append([event('cut', sequence)]), CONFLICT)
    await snapshots.append(event('cut', 5))
    await aggregates.append([event('cut', 6)])
    t.same(await numbers(store, 'cut', { allowSnapshots: true }), [
      5,
      store.feature(dcbFeature).isActive ? 7 : 6
    ])
    t.same([await numbers(store, 'new'), await aggregates.highestSequence('new')], [[], -1])
    await aggregates.append([event('new', 0)])
    t.equal((await numbers(store, 'new')).length, 1)
  })

t.test('an aggregate keeps its type when the events that declared it are deleted', async t => {
  const { store } = await open(dcbDisk())
  const aggregates = store.feature(aggregateFeature)
  await aggregates.append([event('stated', 0)])
  await append(store, [tagged('foreign', 'Customer=stated'), tagged('only by tag', 'Order=unstated')])
  await deleteBefore(store)
  await append(store, [tagged('foreign', 'Customer=stated'), tagged('own', 'Order=stated')])
  t.same(await numbers(store, 'stated', { initialSequence: 1 }), [4])
  await t.rejects(numbers(store, 'unstated'), DELETED)
  t.equal(await aggregates.highestSequence('unstated'), 2)
  await t.rejects(aggregates.append([event('unstated', 0)]), CONFLICT)
  const asInvoice = Buffer.concat([event('unstated', 3), wrapMessage(4, Buffer.from('Invoice'))])
  await t.rejects(aggregates.append([asInvoice]), /have the tag Order=unstated/)
  await aggregates.append([event('unstated', 3)])
  const shown: number[] = []
  for await (const found of aggregates.eventsWithTokens('unstated', 0))
    shown.push(...found.map(({ token }) => token))
  t.same(shown, [5], 'browsing shows the remaining events')
})

t.test('reads and conditions never miss a deleted event, on any replica', async t => {
  const random = new SeededRandom(1)
  const history = new GroupHistory()
  const options = dcbDisk(history)
  let leader = await open(options)
  const follower = await open(dcbDisk(history, { segmentBytesMax: 3000 }))
  const model = new ReferenceStore()
  const seen = { refused: 0, answered: 0, conflicts: 0 }
  const tag = () =>
    `${random.chance(0.5) ? 'a' : 'b'}=${Math.floor(model.events.length / 10) - random.below(12)}`
  const name = () => `Name${random.below(3)}`
  const criterion = () =>
    [
      { tags: [tag()] },
      { names: [name()] },
      { tags: [tag(), tag()], names: [name(), name()] },
      { tags: [tag()] },
      {}
    ][random.below(5)]!
  const select = (): PlainSelection => ({
    from: random.chance(0.5) ? -random.below(2) : random.below(model.events.length + 1),
    criteria: Array.from({ length: 1 + random.below(2) }, criterion)
  })
  const isExact = ({ criteria }: PlainSelection) => criteria.every(({ tags = [] }) => tags.length < 2)
  const check = async (store: ContextStore) => {
    const selection = select()
    const tokens = model.select(selection)
    const found = await source(store, selection).catch((error: { code: string }) => error.code)
    const isRefused = tokens[0]! < store.firstToken() || (found === DELETED.code && !isExact(selection))
    seen[isRefused ? 'refused' : 'answered']++
    return [found, isRefused ? DELETED.code : tokens.map(token => model.events[token]!.id)]
  }
  const results: unknown[][] = []
  for (let round = 0; round < 500; round++) {
    const { store } = leader
    const known = history.lastIndex
    const unless = random.chance(0.4) ? select() : undefined
    const next = { id: String(round), name: name(), tags: [tag(), tag()], payloadBytes: 200 }
    const isConflict = (await append(store, [next], unless)) === 'conflict'
    if (isConflict) seen.conflicts++
    if (unless && (isExact(unless) || !isConflict))
      results.push([isConflict, model.select(unless).length > 0])
    const remaining = () => store.firstToken() + random.below(store.lastToken() + 1 - store.firstToken())
    if (random.chance(0.1) && store.lastToken() >= store.firstToken()) {
      const token = remaining()
      await store.feature(dcbFeature).tags.add(tagsRequest(token, [tag()]))
      await store
        .feature(dcbFeature)
        .tags.remove(tagsRequest(token, [...(model.events[token]?.tags ?? [])].slice(0, 1)))
    }
    if (round % 25 === 24) await deleteBefore(store, round % 100 === 99 ? undefined : remaining())
    for (const { data } of history.entries.slice(known))
      if (Object.values<number>(DcbEntry).includes(data[0]!)) model.apply(data)
    await follower.sequencer.follow(history.lastIndex)
    results.push(await check(store), await check(follower.store))
    if (round % 60 !== 39) continue
    if (random.chance(0.5)) await leader.checkpoint()
    await leader.close()
    leader = await open({ ...options, known: history.lastIndex })
  }
  await leader.checkpoint()
  const newcomer = await open(dcbDisk(history))
  await transferState(leader, newcomer)
  for (let i = 0; i < 100; i++) results.push(await check(newcomer.store))
  t.same(
    results.map(([found]) => found),
    results.map(([, expected]) => expected)
  )
  t.ok(
    Object.values(seen).every(count => count > 50),
    JSON.stringify(seen)
  )
})

t.test('a stream starts at the first remaining event, even with many tombstones', async t => {
  const { store } = await open(dcbDisk())
  for (let n = 0; n < 10; n++)
    await append(
      store,
      Array.from({ length: 500 }, (_, i) => tagged('old', 'all=1', `n=${n * 500 + i}`))
    )
  t.equal(await deleteBefore(store), 3, 'each entry holds a bounded number of tombstones')
  await append(store, [tagged('new', 'all=1')])
  for (const n of [0, 2045, 2046, 2047, 4999]) await t.rejects(source(store, withTag(`n=${n}`)), DELETED)
  const { reads } = store.feature(dcbFeature)
  const stream = streamEvents(
    reads,
    reads.decodeSelection(sourceRequest(withTag('all=1'))),
    new AbortController()
  )
  t.same(
    ((await stream.next()).value as { event: Buffer }[]).map(({ event }) => idOf(event)),
    ['new']
  )
  await stream.return(undefined)
})

t.test('a stream waits for new events if all that it has not read yet are deleted', async t => {
  const { store } = await open(dcbDisk())
  await append(store, [tagged('old'), tagged('old')])
  const tracker = store.track(0, { send: () => true, end: error => t.error(error) })
  t.teardown(() => tracker.stop())
  await deleteBefore(store)
  tracker.start(10)
  await becomes('it has skipped the deleted events', () => tracker.nextToken, 2)
  await append(store, [tagged('new')])
  await becomes('it has sent the new event', () => tracker.nextToken, 3)
})

t.test('Source fails if events that it has not delivered yet are deleted', async t => {
  const { store } = await open(dcbDisk())
  for (let n = 0; n < 3; n++)
    await append(
      store,
      Array.from({ length: 700 }, () => tagged('e', 'all=1'))
    )
  const { reads } = store.feature(dcbFeature)
  const batches = sourceEvents(reads, reads.decodeSelection(sourceRequest(withTag('all=1'))), 2100)
  await batches.next()
  await deleteBefore(store, 2099)
  await t.rejects(async () => {
    for await (const _ of batches);
  }, DELETED)
})

t.test('an event that is stored and deleted between the check and apply violates the condition', async t => {
  const { store, sequencer } = await open(dcbDisk())
  const propose = sequencer.propose.bind(sequencer)
  sequencer.propose = async (group, entry) => {
    sequencer.propose = propose
    await append(store, [tagged('first', 'seat=1')])
    await deleteBefore(store)
    return propose(group, entry)
  }
  t.equal(await append(store, [tagged('second', 'seat=1')], withTag('seat=1')), 'conflict')
})

t.test('a deletion has no effect if its events have changed since their tombstones were derived', async t => {
  const { store } = await open(dcbDisk())
  const deletion = store.feature(deletionFeature)
  const dcb = store.feature(dcbFeature)
  await store.feature(aggregateFeature).append([event('a', 0), event('b', 0), event('c', 0)])
  const retagged = await deletion.prepareDeletion(1)
  await dcb.tags.add(tagsRequest(0, ['late=1']))
  t.equal(await deletion.delete(retagged), false)
  const current = await deletion.prepareDeletion(1)
  await dcb.tags.add(tagsRequest(2, ['other=1']))
  t.same([await deletion.delete(current), await deletion.delete(current)], [true, false])
  await t.rejects(source(store, withTag('late=1')), DELETED)
  const transformed = await deletion.prepareDeletion(2)
  await beginApplying(store, new Map([[1, undefined]]))
  t.equal(await deletion.delete(transformed), false)
  t.equal(store.firstToken(), 1)
})

t.test('a context can ignore deleted events, and then leaves no tombstones', async t => {
  const { store } = await open(dcbDisk())
  await append(store, [tagged('0', 'n=0'), tagged('1', 'n=1'), tagged('2', 'n=0')])
  await deleteBefore(store, 1)
  await store.feature(retentionFeature).ignoreDeleted(true)
  await deleteBefore(store, 2)
  t.same(
    [await source(store, withTag('n=0')), await source(store, { from: 0, criteria: [] })],
    [['2'], ['2']]
  )
  await store.feature(retentionFeature).ignoreDeleted(false)
  await t.rejects(source(store, withTag('n=0')), DELETED)
  t.same(await source(store, withTag('n=1')), [])
})

t.test('a deletion entry in an upgraded journal leaves no tombstones, and saves no newer fields', async t => {
  const { store } = await Member.open(dcbDisk())
  await append(store, [tagged('0', 'n=0'), tagged('1', 'n=0')])
  await store.propose(encodeEntry(store.header(RetentionEntry.deleteBefore), encodeSortable(1)))
  t.same(store.state.save().retention, { expiredBefore: 0, deletedBefore: 1 })
  t.same(await source(store, withTag('n=0')), ['1'])
  t.equal((await streamOf(store)).length, 1)
})

t.test('a long deletion writes checkpoints, so that its tombstones do not pile up in memory', async t => {
  const member = await open(dcbDisk(undefined, { segmentBytesMax: 1024 * 1024 }))
  const { store } = member
  for (let i = 0; i < 1000; i++)
    await append(store, [tagged('e', ...Array.from({ length: 200 }, (_, k) => `${k}=${i}`))])
  await member.checkpoint()
  await deleteBefore(store)
  const { writtenBytes, unfrozenBytes } = store.state.overlay
  t.ok(writtenBytes > 1.5 * UNCHECKPOINTED_BYTES_MAX, `${writtenBytes} bytes written`)
  t.ok(unfrozenBytes <= 1.5 * UNCHECKPOINTED_BYTES_MAX, `${unfrozenBytes} bytes in memory`)
})

t.test('watermarks never move back, and a failed read of the oldest one is not cached', async t => {
  const { store } = await open(dcbDisk())
  const retention = store.feature(retentionFeature)
  await append(store, [tagged('a'), tagged('b')])
  await retention.recordWatermark({ token: 2, atMs: 20 }, false)
  await retention.recordWatermark({ token: 1, atMs: 10 }, true)
  t.same([retention.progress.markedBefore, retention.progress.lastSeal], [2, undefined])

  const { overlay } = store.state
  const range = overlay.range.bind(overlay)
  overlay.range = () => Promise.reject(new Error('too many iterators'))
  await t.rejects(retention.progress.oldestWatermark(), /too many iterators/)
  overlay.range = range
  t.same(await retention.progress.oldestWatermark(), { token: 2, atMs: 20 })
})
