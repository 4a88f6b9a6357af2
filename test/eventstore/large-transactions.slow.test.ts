import t from 'tap'
import { aggregateFeature, dcbFeature } from '../../src/eventstore/index.js'
import { wrapMessage } from '../../src/wire/index.js'
import { smallAdmission, testOwner } from '../support/admission.js'
import { appendRequest } from '../support/dcb-messages.js'
import { append, commit, dcbDisk, source, untilIndexIdle } from './dcb/dcb-fixture.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member, type MemberOptions, streamOf } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

const MiB = 1024 * 1024
/** Several time slices of work in each phase of an append. */
const COUNT = 15_000
const LARGE_FILES = { segmentBytesMax: 64 * MiB, extentBytes: 64 * MiB }
const list = <T>(create: (index: number) => T, length = COUNT) => Array.from({ length }, (_, i) => create(i))

/** Returns the most calls of a method that one event loop iteration makes while `work` runs. */
async function mostCallsPerIteration<Name extends string>(
  target: Record<Name, (...args: never[]) => unknown>,
  method: Name,
  work: () => Promise<unknown>
): Promise<number> {
  const original = target[method]
  let [calls, most] = [0, 0]
  target[method] = (...args) => {
    if (calls++ === 0)
      setImmediate(() => {
        calls = 0
      })
    most = Math.max(most, calls)
    return original.apply(target, args)
  }
  await work().finally(() => {
    target[method] = original
  })
  return most
}

/** Opens a follower that applies the whole history. It has none of the leader's cached scans and conditions. */
async function follow(options: MemberOptions): Promise<Member> {
  return Member.open({ ...options, isLeader: false, known: options.history.lastIndex })
}

t.test('the aggregates of a large transaction are checked in slices, and all of them count', async t => {
  const history = new GroupHistory()
  const leader = await Member.open(disk(history))
  const aggregates = leader.store.feature(aggregateFeature)
  const appendAll = (sequence: (index: number) => number) =>
    aggregates.append(list(i => event(`id-${i}`, sequence(i))))
  await appendAll(() => 0)
  // Starts a new segment, so that the checkpoint moves the sequence numbers to the state store.
  await aggregates.append([event('other', 0)])
  await leader.checkpoint()
  await t.rejects(
    appendAll(i => (i === COUNT - 1 ? 0 : 1)),
    { code: 'AXONIQ-2000', message: new RegExp(`0 for aggregate id-${COUNT - 1}, expected 1`) }
  )
  t.equal(leader.store.lastToken(), COUNT, 'nothing of the rejected transaction is stored')
  const lookups = await mostCallsPerIteration(leader.store.state.index, 'highestSequence', () =>
    appendAll(() => 1)
  )
  t.ok(lookups < COUNT, `${lookups} lookups in one iteration`)
  t.equal(await aggregates.highestSequence('id-7'), 1)

  await t.rejects(
    leader.store.propose(history.entries.at(-1)!.data).then(result => Promise.reject(result)),
    { code: 'AXONIQ-2000' },
    'the same entry is checked again'
  )
  const follower = await follow(disk(history))
  t.ok((await streamOf(follower.store)).join() === (await streamOf(leader.store)).join())
})

t.test('a large transaction is indexed in slices, and the next condition sees all of it', async t => {
  const history = new GroupHistory()
  const { store } = await Member.open(dcbDisk(history, LARGE_FILES))
  await append(
    store,
    list(i => ({ id: `${i}`, name: 'A', tags: [`key=${i}`] }))
  )
  t.ok(store.feature(dcbFeature).indexStats.unindexedEvents > COUNT / 2)
  const last = { from: 0, criteria: [{ tags: [`key=${COUNT - 1}`] }] }
  const next = [{ id: 'next', name: 'B', tags: [] }]
  const found = source(store, last)
  const conditional = append(store, next, last)
  await append(store, next)
  t.equal(store.feature(dcbFeature).indexStats.unindexedEvents, 0, 'the next entry waits for the index')
  t.same([await found, await conditional], [[`${COUNT - 1}`], 'conflict'])
  await untilIndexIdle(store)
  for (const i of [0, COUNT / 2, COUNT - 1])
    t.same(await source(store, { from: 0, criteria: [{ tags: [`key=${i}`] }] }), [`${i}`])
})

t.test('replicas agree on a conflict with the large condition of an aggregate append', async t => {
  const history = new GroupHistory()
  const { store } = await Member.open(dcbDisk(history, LARGE_FILES))
  const aggregates = store.feature(aggregateFeature)
  const create = (prefix: string) => list(i => event(`${prefix}-${i}`.padEnd(150), 0), 1000)
  let events = create('first')
  /** Appends the events, and another one after the leader has checked their condition. */
  const appendAround = (other: Buffer) => {
    const { propose } = store
    store.propose = async entry => {
      store.propose = propose
      await aggregates.append([other])
      return store.propose(entry)
    }
    return aggregates.append(events)
  }
  t.equal(await appendAround(event('other', 0)), 1 + events.length)
  events = create('next')
  await t.rejects(appendAround(events.at(-1)!), { code: 'AXONIQ-2000' })
  t.equal(history.lastIndex, 4, 'the conflict was found when the entry was applied')
  const follower = await follow(dcbDisk(history, LARGE_FILES))
  t.equal(follower.store.lastToken(), store.lastToken())
})

t.test('a large message is read in slices, and later messages keep their order and their effect', async t => {
  const { store } = await Member.open(dcbDisk(new GroupHistory(), LARGE_FILES))
  const events = list(i => ({ id: `${i}`, name: 'A', tags: [] }))
  const large = appendRequest(events)
  const request = store.feature(dcbFeature).appends.begin()
  request.add(large)
  t.ok(request.events.length < COUNT / 2, `${request.events.length} events in the first slice`)

  const all = { from: 0, criteria: [] }
  await commit(store, [large, Buffer.alloc(0), appendRequest([{ id: 'last', name: 'A', tags: [] }], all)])
  t.equal((await source(store, all)).join(), [...events.map(({ id }) => id), 'last'].join())
  t.equal(await commit(store, [large, appendRequest([], all)]), 'conflict')
  const tooManyTags = appendRequest([{ id: 'invalid', name: 'A', tags: list(i => `key=${i}`) }])
  await t.rejects(commit(store, [large, tooManyTags]), { code: 'AXONIQ-2001', message: /max-tags-per-event/ })
  t.equal(store.lastToken(), COUNT, 'nothing of a rejected transaction is stored')
})

t.test('the condition of an aggregate append is charged to its caller', async t => {
  const { store } = await Member.open(dcbDisk(new GroupHistory(), LARGE_FILES))
  const appendAll = (events: Buffer[]) =>
    store
      .feature(aggregateFeature)
      .append(events, undefined, smallAdmission(2 * MiB).memory.reserve(testOwner()))
  await t.rejects(appendAll(list(i => event(`id-${i}`, 0), 1500)), { code: 'AXONIQ-1900' })
  t.equal(store.lastToken(), -1, 'nothing is stored')
  t.equal(await appendAll(list(i => event('id', i), 1500)), 1500, 'as many events of one aggregate fit')
})

t.test('a condition that can never fit is too large, and not an overload to retry', async t => {
  const limits = { eventsMax: 1000, transactionBytesMax: 220_000 }
  const { store } = await Member.open(dcbDisk(new GroupHistory(), { limits }))
  const events = list(i => event(`${i}`.padEnd(1000), 0), 100)
  const memory = smallAdmission(MiB).memory.reserve(testOwner())
  await t.rejects(store.feature(aggregateFeature).append(events, undefined, memory), { code: 'AXONIQ-2001' })
})

t.test('an append to a DCB context may give one aggregate only a few types', async t => {
  const { store } = await Member.open(dcbDisk())
  const appendWithTypes = (types: number) =>
    store
      .feature(aggregateFeature)
      .append(list(i => Buffer.concat([event('a', i), wrapMessage(4, Buffer.from(`T${i % types}`))]), 100))
  await t.rejects(appendWithTypes(17), { code: 'AXONIQ-2001', message: /at most 16 types/ })
  t.equal(await appendWithTypes(16), 100)
})
