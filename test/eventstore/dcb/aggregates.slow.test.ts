import t from 'tap'
import { asClassicEvent } from '../../../src/eventstore/core/append/stored-event.js'
import {
  AggregateEntry,
  encodeAppendEntry
} from '../../../src/eventstore/features/aggregates/aggregate-state.js'
import {
  aggregateFeature,
  asDcbEvent,
  type ContextStore,
  dcbFeature,
  scheduleFeature,
  snapshotFeature
} from '../../../src/eventstore/index.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { Event as DcbEvent, Tag, TaggedEvent } from '../../../src/wire/generated/dcb.js'
import { Event } from '../../../src/wire/generated/event.js'
import {
  decodeMessage,
  encodeMessage,
  encodeTypedMap,
  type ServerError,
  wrapMessage
} from '../../../src/wire/index.js'
import { taggedEvent, tagsRequest, tagText } from '../../support/dcb-messages.js'
import { aggregateEvents } from '../../support/store-calls.js'
import { event } from '../store-fixture.js'
import {
  AGGREGATES,
  contentOf,
  GroupHistory,
  Member,
  runWorkload,
  transferState
} from '../transfer-fixture.js'
import { assertSameContent } from '../transfer-pair.js'
import { append, dcbDisk, source, untilIndexIdle } from './dcb-fixture.js'

const CONFLICT = { code: 'AXONIQ-2000' }
const tagged = (id: string, ...tags: string[]) => ({ id, name: 'Happened', tags })
const order = (id: string, from = 0) => ({ from, criteria: [{ tags: [`Order=${id}`] }] })
const classicDisk = (history?: GroupHistory) => ({ ...dcbDisk(history), dcb: false })
const convert = ({ eventStore, store }: Member) => eventStore.convertContext(store.options)
const ofType = (type: string, bytes: Buffer) => Buffer.concat([bytes, wrapMessage(4, Buffer.from(type))])

async function read(store: ContextStore, aggregateId: string, more = {}): Promise<Event[]> {
  const request = { aggregateId, initialSequence: 0, maxSequence: 0, allowSnapshots: false, ...more }
  const events: Event[] = []
  for await (const batch of aggregateEvents(store, request))
    events.push(...batch.map(bytes => decodeMessage(Event, bytes)))
  return events
}

async function numbers(store: ContextStore, aggregateId: string, more = {}): Promise<number[]> {
  return (await read(store, aggregateId, more)).map(found => found.aggregateSequenceNumber)
}

t.test("classic and DCB clients read and conflict with each other's events", async t => {
  const { store } = await Member.open(dcbDisk())
  const aggregates = store.feature(aggregateFeature)
  const snapshots = store.feature(snapshotFeature)
  const dcb = store.feature(dcbFeature)
  t.equal(await aggregates.append([event('b', 0), event('a', 0), event('', 0), event('a', 1)]), 4)
  t.equal(await append(store, [tagged('late', 'Order=a')], order('a', 3)), 'conflict')
  await append(store, [tagged('new', 'Customer=c', 'Order=a'), tagged('other', 'floor=a')], order('a', 4))
  await t.rejects(aggregates.append([event('b', 1), event('a', 4)]), /4 for aggregate a, expected 5/)
  t.equal(dcb.appends.conflicts.lastToken, 4)
  await t.rejects(aggregates.append([event('a', 7)]), CONFLICT, 'a number beyond the head')
  await t.rejects(
    aggregates.append([ofType('Invoice', event('a', 0))]),
    CONFLICT,
    'the identifier is already in use'
  )
  await t.rejects(
    aggregates.append([ofType('Renamed', event('a', 4))]),
    CONFLICT,
    'the previous type still applies'
  )
  await aggregates.append([event('b', 1), event('a', 5)])

  t.same(await source(store, order('a')), ['a/0', 'a/1', 'new', 'a/5'])
  t.same(await numbers(store, 'a'), [1, 3, 4, 7])
  t.same(await numbers(store, 'a', { initialSequence: 2, maxSequence: 4 }), [3, 4])
  t.has((await read(store, 'a'))[2], { aggregateType: 'Order', aggregateIdentifier: 'a' })
  t.same([await aggregates.highestSequence('a'), await aggregates.highestSequence('nobody')], [7, -1])
  for (const sequence of [2, 8]) await t.rejects(snapshots.append(event('a', sequence)), CONFLICT)
  await snapshots.append(event('a', 4))
  t.same(await numbers(store, 'a', { allowSnapshots: true }), [4, 7])

  await dcb.tags.add(tagsRequest(6, ['Order=a']))
  await dcb.tags.remove(tagsRequest(4, ['Order=a']))
  const tags = await dcb.tags.get(tagsRequest(6))
  t.same(
    tags.map(tag => tagText(decodeMessage(Tag, tag))),
    ['Order=b', 'Order=a']
  )
  t.same(await numbers(store, 'a'), [1, 3, 6, 7], 'tag changes are taken into account')
  t.has((await read(store, 'a'))[2], { aggregateIdentifier: 'a', messageIdentifier: 'b/1' })
})

t.test(
  'an aggregate may start at sequence number 1, and only one of two racing appends is stored',
  async t => {
    const { store } = await Member.open(dcbDisk())
    for (const id of ['a', 'b']) {
      const both = await Promise.allSettled(
        [0, 1].map(() => store.feature(aggregateFeature).append([event(id, 1)]))
      )
      t.has(both, [{ status: 'fulfilled' }, { reason: CONFLICT }])
    }
  }
)

t.test('finds an entity written only by DCB clients by its identifier alone', async t => {
  const { store } = await Member.open(dcbDisk())
  const ids = Array.from({ length: 400 }, (_, i) => (i === 7 ? 'x'.repeat(300) : `${i}`))
  await append(
    store,
    ids.map(id => tagged(id, `Order=${id}`))
  )
  t.same(await numbers(store, '390'), [390], 'while the index is behind')
  t.ok((await untilIndexIdle(store)).tables > 1)
  await append(store, [tagged('misspelt', 'order=m')])
  for (const i of [0, 7, 39, 399]) t.same(await numbers(store, ids[i]!), [i])
  await t.rejects(store.feature(aggregateFeature).append([event('39', 0)]), CONFLICT)
  await t.rejects(store.feature(aggregateFeature).append([event('m', 401)]), /tag order=m.* type Order/)
  await store.feature(aggregateFeature).append([event('39', 40)])
  t.same(await numbers(store, '39'), [39, 401])
  await append(
    store,
    Array.from({ length: 1001 }, (_, i) => tagged('', `${i}=common`))
  )
  await t.rejects(read(store, 'common'), /More than 1000 tag keys/)
})

t.test('events are translated in both directions', async t => {
  const metaData = encodeTypedMap(7, Object.entries({ t: 'é', n: 2n ** 60n, b: true, d: 1, none: null }))
  const withoutRevision = wrapMessage(6, wrapMessage(2, Buffer.alloc(0)))
  const shown = decodeMessage(
    DcbEvent,
    asDcbEvent(Buffer.concat([event('a', 3, -5, 'data'), metaData, withoutRevision]))
  )
  t.same(shown, {
    identifier: 'a/3',
    timestamp: -5,
    name: 'Happened',
    version: '0.0.1',
    payload: Buffer.from('data'),
    metadata: { t: 'é', n: '1152921504606846976', b: 'true', d: '1.0' }
  })
  const binary = { key: Buffer.from('A'), value: Buffer.of(0xff) }
  const tag = [binary, ...taggedEvent(tagged('', 'customer=c', '=x', 'Order=a')).tag]
  const stored = Buffer.concat([Buffer.of(0), encodeMessage(TaggedEvent, { event: shown, tag })])
  t.has(decodeMessage(Event, asClassicEvent(stored, 9)), {
    aggregateType: 'Order',
    aggregateIdentifier: 'a',
    aggregateSequenceNumber: 9
  })
  t.same(decodeMessage(DcbEvent, asDcbEvent(asClassicEvent(stored, 9))), shown)
})

t.test(
  'conversion preserves events, sequence numbers, snapshots and schedules, including across a transfer and a restart',
  async t => {
    const history = new GroupHistory()
    const leader = await Member.open(classicDisk(history))
    const { store } = leader
    const aggregates = store.feature(aggregateFeature)
    const snapshots = store.feature(snapshotFeature)
    const schedules = store.feature(scheduleFeature)
    await runWorkload(leader, 40)
    await aggregates.append([event('a', 0), event('a', 1), event('a', 2)])
    const scheduled = await schedules.schedule(1e15, event('a', 3))
    const before = await contentOf(leader, AGGREGATES)
    await convert(leader)
    t.same(await contentOf(leader, AGGREGATES), before)
    t.same(await source(store, order('a')), ['a/0', 'a/1', 'a/2'])

    const head = store.lastToken() + 1
    await t.rejects(aggregates.append([event('a', 2)]), /expected 3/)
    t.equal(
      await aggregates.append([event('a', 3)]),
      head + 1,
      'a sequence number from before the conversion is still valid'
    )
    await t.rejects(aggregates.append([event('a', 3)]), CONFLICT)
    await store.propose(encodeAppendEntry(store.header(AggregateEntry.append), [event('a', 3)]))
    t.equal(store.lastToken(), head, 'an append from a node that is unaware of the conversion is not stored')
    await snapshots.append(event('a', 1))
    await schedules.fire([scheduled])
    await append(store, [tagged('new', 'Order=a', `Order=${AGGREGATES[0]}`)])
    await leader.checkpoint()

    const options = dcbDisk(history)
    const receiver = await Member.open(options)
    await transferState(leader, receiver)
    await receiver.close()
    const unaware = await Member.open({ ...classicDisk(history), known: history.lastIndex })
    for (const member of [leader, unaware, await Member.open(options)]) {
      t.same(await numbers(member.store, 'a', { allowSnapshots: true }), [1, 2, head, head + 1, head + 2])
      await assertSameContent(t, leader, member, 'all members agree')
    }
  }
)

t.test('a large context stays classic until its events are indexed', async t => {
  const member = await Member.open({ ...classicDisk(), event: {} })
  const { store } = member
  await store.feature(aggregateFeature).append(Array.from({ length: 15_000 }, (_, i) => event('a', i)))
  await convert(member)
  t.throws(
    () => store.feature(dcbFeature).reads.tail(),
    /is being converted to a DCB context.* \d+ events left/
  )
  await untilIndexIdle(store)
  t.same(await source(store, order('a', 14_999)), ['a/14999'])
})

t.test('classic and DCB writers lose no update while their context is converted', async t => {
  for (let seed = 1; seed <= 4; seed++) {
    const random = new SeededRandom(seed)
    const member = await Member.open(classicDisk())
    const { store } = member
    let confirmed = 0
    // Each event's timestamp is the number of events before it.
    const byAggregate = async (id: string) => {
      const events = await read(store, id)
      const next = (events.at(-1)?.aggregateSequenceNumber ?? -1) + 1
      return store
        .feature(aggregateFeature)
        .append([event(id, next, events.length)])
        .catch((error: ServerError) => {
          if (error.code !== CONFLICT.code) throw error
          return 'conflict'
        })
    }
    const byTag = async (id: string) => {
      const head = await store.feature(dcbFeature).reads.head()
      const timestamp = (await source(store, order(id))).length
      return append(store, [{ ...tagged(id, `Order=${id}`), timestamp }], order(id, head))
    }
    const write = async () => {
      while (confirmed < 60) {
        const outcome = await (store.feature(dcbFeature).isActive && random.chance(0.5)
          ? byTag
          : byAggregate)(`${random.below(3)}`)
        if (outcome !== 'conflict' && ++confirmed === 5 * seed) await convert(member)
      }
    }
    await Promise.all(Array.from({ length: 6 }, write))
    const counts = await Promise.all(
      ['0', '1', '2'].map(async id => (await read(store, id)).map(found => found.timestamp))
    )
    t.same(
      counts,
      counts.map(list => [...list.keys()]),
      `seed ${seed}`
    )
    t.equal(counts.flat().length, confirmed)
  }
})
