import t from 'tap'
import type { IndexFile } from '../../../src/eventstore/core/feature.js'
import type { IndexMemoryOptions } from '../../../src/eventstore/core/index/index-memory.js'
import { TermBloomFilter } from '../../../src/eventstore/features/dcb/index/term-bloom-filter.js'
import { aggregateFeature, type ContextStore, dcbFeature } from '../../../src/eventstore/index.js'
import { StorageFullError } from '../../../src/storage/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing.js'
import { eventually } from '../../plugins/grpc/fixture.js'
import { appendRequest, sourceRequest } from '../../support/dcb-messages.js'
import { deleteStep } from '../../support/store-calls.js'
import { sourceEvents } from '../batches.js'
import { event } from '../store-fixture.js'
import { Member } from '../transfer-fixture.js'
import { append, commit, dcbDisk, source, untilIndexIdle } from './dcb-fixture.js'

const TABLES = '/events/default/tags'
const LARGE = { extentBytes: 128 * 1024, segmentBytesMax: 256 * 1024 }
const ODD = { from: 0, criteria: [{ tags: ['odd=1'] }] }
const ownTag = (token: number) => `own=${String(token).padStart(150, '0')}`

/** Gives each event a long unique tag, so that the SSTables have several levels of blocks. */
async function fill(store: ContextStore, count: number): Promise<void> {
  for (let stored = 0; stored < count; stored += 100) {
    const tokens = Array.from({ length: 100 }, (_, i) => store.lastToken() + 1 + i)
    await append(
      store,
      tokens.map(token => ({ id: `${token}`, name: 'A', tags: [ownTag(token), `odd=${token % 2}`] }))
    )
  }
}

async function findsAll(store: ContextStore): Promise<boolean> {
  const all = Array.from({ length: store.lastToken() + 1 }, (_, token) => token)
  const some = all.filter(token => token % 11 === 0)
  const byOwn = await source(store, {
    from: 0,
    criteria: some.map(token => ({ tags: [ownTag(token)], names: ['A'] }))
  })
  return (
    `${byOwn}` === `${some}` && `${await source(store, ODD)}` === `${all.filter(token => token % 2 === 1)}`
  )
}

t.test(
  'SSTables are compacted, survive a restart, are rebuilt after corruption, and are removed with their context',
  async t => {
    const options = dcbDisk(undefined, LARGE)
    const { fs } = options
    let member = await Member.open(options)
    await fill(member.store, 4000)
    const { tables } = await untilIndexIdle(member.store)
    t.ok(tables >= 8, 'tables beyond the checkpoint are not compacted')
    await member.checkpoint()
    t.ok(await findsAll(member.store), 'during the compaction')
    t.equal((await untilIndexIdle(member.store)).tables, tables - 7)
    t.ok(await findsAll(member.store))
    const names = await fs.list(TABLES)
    const corrupt = async (position: number) => {
      const file = await fs.open(`${TABLES}/${names[0]}`, 'write')
      await file.write([Buffer.from('damage')], position)
      await file.close()
    }
    const faults: [string, () => Promise<void>, tablesAtStart: number][] = [
      ['no corruption', async () => {}, names.length],
      ['a corrupt leaf', () => corrupt(10 * 4096 + 100), names.length],
      ['a corrupt root', () => corrupt(100), 0],
      ['a missing table', () => fs.remove(`${TABLES}/${names[0]}`), 0],
      [
        'an unfinished table',
        async () => (await fs.open(`${TABLES}/0-1-0.unfinished`, 'create')).close(),
        names.length
      ]
    ]
    for (const [what, fault, tablesAtStart] of faults) {
      await member.close()
      await fault()
      member = await Member.open(options)
      t.equal(member.store.feature(dcbFeature).indexStats.tables, tablesAtStart, what)
      t.ok(await findsAll(member.store), `${what}: every event is found immediately`)
      t.match(await untilIndexIdle(member.store), { unindexedEvents: 0 })
      t.same(await fs.list(TABLES), names)
    }
    await member.deleteContext()
    t.same(await fs.list('/events'), [])
  }
)

t.test('startup deletes the tables for events beyond the checkpoint', async t => {
  const options = dcbDisk(undefined, LARGE)
  const crashed = await Member.open(options)
  await fill(crashed.store, 500)
  await crashed.checkpoint()
  await fill(crashed.store, 1000)
  await untilIndexIdle(crashed.store)
  await options.store.close()
  const member = await Member.open(options)
  t.equal((await options.fs.list(TABLES)).length, 1)
  await member.sequencer.follow(options.history.entries.length)
  t.ok(await findsAll(member.store))
})

t.test('memory stays bounded and results stay correct while no table can be written', async t => {
  const options = dcbDisk(undefined, LARGE)
  const { fs } = options
  const rename = fs.rename.bind(fs)
  fs.rename = () => Promise.reject(new StorageFullError('the disk is full'))
  const { store, clock } = await Member.open(options)
  await fill(store, 2000)
  const { memoryBytes, unindexedEvents } = await untilIndexIdle(store)
  t.ok(memoryBytes < 2.1 * LARGE.extentBytes && unindexedEvents > 1000)
  t.same(await fs.list(TABLES), [])
  t.ok(await findsAll(store))
  t.equal(await append(store, [{ id: 'a', name: 'A', tags: [] }], { ...ODD, from: 1999 }), 'conflict')
  fs.rename = rename
  clock.advance(10_000)
  t.match(await untilIndexIdle(store), { unindexedEvents: 0 })
  t.ok(await findsAll(store))
})

t.test(
  'long checks share time slices, do not block other appends, and are cancelled with their callers',
  async t => {
    const { store } = await Member.open(dcbDisk(undefined, LARGE))
    await fill(store, 2000)
    await untilIndexIdle(store)
    const scheduler = store.searchScheduler
    const never = { tags: ['odd=0', 'odd=1'] }
    const request = appendRequest([{ id: 'slow', name: 'A', tags: [] }], {
      from: -1,
      criteria: Array(300).fill(never)
    })
    const leaving = { cancelled: false }
    const left = Promise.allSettled(Array.from({ length: 11 }, () => commit(store, [request], leaving)))
    const staying = commit(store, [request])
    await eventually(() => scheduler.waiting === 4, 'four checks are waiting')
    t.equal(scheduler.running, 8)
    t.equal(await append(store, [{ id: 'fast', name: 'A', ...never }], { ...ODD, from: 2000 }), 2000)
    t.equal((await source(store, ODD)).length, 1001)
    t.equal(scheduler.waiting, 4, 'a read with many matches did not wait for them')
    leaving.cancelled = true
    t.ok((await left).every(({ status }) => status === 'rejected'))
    t.equal(await staying, 'conflict', 'an event appended during the check causes a conflict')
    t.same(
      [scheduler.running, scheduler.waiting, store.feature(dcbFeature).appends.conflicts.lastToken],
      [0, 0, 2000]
    )
  }
)

t.test('a reader receives large events one at a time, each preceded by an empty batch', async t => {
  const { store } = await Member.open(dcbDisk(undefined, { extentBytes: 1 << 24, segmentBytesMax: 1 << 24 }))
  await append(store, Array(8).fill({ id: 'large', name: 'A', tags: ['odd=1'], payloadBytes: 600_000 }))
  const { reads } = store.feature(dcbFeature)
  for (const selection of [ODD, { from: 0, criteria: [] }]) {
    let sizes = ''
    for await (const events of sourceEvents(reads, reads.decodeSelection(sourceRequest(selection)), 8))
      sizes += events.length
    t.equal(sizes, '01'.repeat(8))
  }
})

t.test('a truncated SSTable is rebuilt', async t => {
  const options = dcbDisk(undefined, LARGE)
  const fs = options.fs as FaultyFileSystem
  let member = await Member.open(options)
  await fill(member.store, 600)
  t.equal((await untilIndexIdle(member.store)).tables, 1)
  await member.close()
  const path = `${TABLES}/${(await fs.list(TABLES))[0]}`
  // The loss of only the trailer matters once retention has deleted some of the table's events.
  const trailerBytes = fs.contentOf(path).readUInt32BE(fs.contentOf(path).length - 4)
  for (const lostBytes of [trailerBytes + 1, fs.contentOf(path).length - 100]) {
    fs.put(path, fs.contentOf(path).subarray(0, -lostBytes))
    member = await Member.open(options)
    t.equal(member.store.feature(dcbFeature).indexStats.tables, 0, `without its last ${lostBytes} bytes`)
    await untilIndexIdle(member.store)
    t.ok(await findsAll(member.store))
    await member.close()
  }
})

t.test('a conversion whose index fails to open can be retried', async t => {
  const options = { ...dcbDisk(), dcb: false }
  const { store, eventStore } = await Member.open(options)
  await store.feature(aggregateFeature).append([event('a', 0)])
  const list = options.fs.list.bind(options.fs)
  options.fs.list = () => Promise.reject(new Error('the volume is gone'))
  await t.rejects(eventStore.convertContext(store.options), /the volume is gone/)
  options.fs.list = list
  await eventStore.convertContext(store.options)
  t.equal((await untilIndexIdle(store)).unindexedEvents, 0)
})

t.test('the Bloom filters decide a condition on a new tag, but never hide an old event', async t => {
  const { store } = await Member.open(dcbDisk(undefined, LARGE))
  await fill(store, 2000)
  t.ok((await untilIndexIdle(store)).tables > 2)
  t.ok(isDecided(store, 0, [2000]))
  t.ok(isDecided(store, 1500, [3]), 'the tables before the marker do not count')
  const stored = Array.from({ length: 2000 }, (_, token) => token)
  t.same(
    stored.filter(token => isDecided(store, 0, [token]) || isDecided(store, token, [2000, token])),
    []
  )
  const many = stored.slice(0, 200).map(token => 2000 + token)
  t.notOk(isDecided(store, 0, many), 'large criteria are left to a search, which can pause')
})

function isDecided(store: ContextStore, from: number, tokens: number[]): boolean {
  const request = sourceRequest({ from, criteria: tokens.map(token => ({ tags: [ownTag(token)] })) })
  const condition = store.feature(dcbFeature).reads.decodeSelection(request)
  return store.state.stateOf(dcbFeature).isDefinitelyMet(condition, { head: 0, tagChanges: 0 })
}

/** Opens a store with 2,000 events whose tables have no filters, as if each had over a million terms. */
async function openUnfiltered(index: IndexMemoryOptions): Promise<Member> {
  const options = dcbDisk(undefined, { ...LARGE, index })
  const fs = options.fs as FaultyFileSystem
  const member = await Member.open(options)
  await fill(member.store, 2000)
  await untilIndexIdle(member.store)
  await member.close()
  for (const name of await fs.list(TABLES)) {
    const blocks = fs.contentOf(`${TABLES}/${name}`).subarray(0, 4096 * Number(name.split('-')[3]))
    fs.put(`${TABLES}/${name}`, Buffer.concat([blocks, Buffer.alloc(8)]))
  }
  const reopened = await Member.open(options)
  await untilIndexIdle(reopened.store)
  return reopened
}

const searchFor = (store: ContextStore, token: number) =>
  source(store, { from: 0, criteria: [{ tags: [ownTag(token)] }] })

t.test('tables that are too large for a filter share one, once searches have read them often', async t => {
  const member = await openUnfiltered({ missesBeforeFilter: 3 })
  const { store } = member
  const { stats } = member.eventStore.indexMemory
  for (const token of [2000, 2001]) await searchFor(store, token)
  await untilIndexIdle(store)
  t.same([stats.filterBytes, isDecided(store, 0, [2000])], [0, false])
  await searchFor(store, 2002)
  const stored = Array.from({ length: 2000 }, (_, token) => token)
  await untilIndexIdle(store)
  t.ok(isDecided(store, 0, [2000]))
  t.same(
    stored.filter(token => isDecided(store, 0, [token])),
    []
  )
  await fill(store, 2000)
  await member.checkpoint()
  await untilIndexIdle(store)
  t.ok(isDecided(store, 0, [4000]), 'after a compaction')
  t.ok(await findsAll(store))
  await member.close()
  t.equal(stats.filterBytes, 0)
})

t.test('a table uses the shared filter only once that has all its terms', async t => {
  const { store, eventStore } = await openUnfiltered({ missesBeforeFilter: 1 })
  const { indexMemory } = eventStore
  const addToFilter = indexMemory.addToFilter.bind(indexMemory)
  const stored = Array.from({ length: 20 }, (_, i) => 100 * i + 99)
  const missed = new Set<number>()
  indexMemory.addToFilter = (filter, id) => {
    for (const token of stored) if (isDecided(store, 0, [token])) missed.add(token)
    return addToFilter(filter, id)
  }
  await searchFor(store, 2000)
  await untilIndexIdle(store)
  t.ok(isDecided(store, 0, [2000]))
  t.same([...missed], [])
})

t.test('a shared filter that does not fit leaves its memory to the other contexts', async t => {
  const { store, eventStore } = await openUnfiltered({ missesBeforeFilter: 1, filterBytesMax: 2048 })
  await searchFor(store, 2000)
  await untilIndexIdle(store)
  t.equal(eventStore.indexMemory.stats.filterBytes, 0)
  t.notOk(isDecided(store, 0, [2000]))
  t.ok(await findsAll(store))
})

t.test('a backup gets the whole file of each table, with its filter', async t => {
  const options = dcbDisk(undefined, LARGE)
  const { store } = await Member.open(options)
  await fill(store, 600)
  await untilIndexIdle(store)
  const [{ name, bytes }] = store.state.indexFiles(600) as [IndexFile]
  t.equal(bytes, (options.fs as FaultyFileSystem).contentOf(`/events/default/${name}`).length)
})

t.test('the tables survive a restart after retention has deleted a part of the first', async t => {
  const options = dcbDisk(undefined, LARGE)
  const fs = options.fs as FaultyFileSystem
  let member = await Member.open(options)
  member.machine.useFeatureVersion!(member.machine.featureVersionMax!)
  await fill(member.store, 5000)
  await member.checkpoint()
  await untilIndexIdle(member.store)
  const firstToken = member.store.state.segments.sealed()[1]!.segment
  while (member.store.firstToken() < firstToken) await deleteStep(member.store, firstToken)
  await member.checkpoint()
  const { tables } = await untilIndexIdle(member.store)
  const path = `${TABLES}/${(await fs.list(TABLES)).find(name => name.startsWith('0-'))}`
  const reopen = async (fault = () => {}) => {
    await member.close()
    fault()
    member = await Member.open(options)
    const opened = member.store.feature(dcbFeature).indexStats.tables
    t.equal((await source(member.store, { ...ODD, from: firstToken })).length, (5000 - firstToken) / 2)
    return opened
  }
  t.equal(await reopen(), tables)
  t.equal(await reopen(() => fs.put(path, fs.contentOf(path).subarray(0, -1))), 0, 'a damaged trailer')
})

/** Deletes the segments that end at or before the token. */
async function deleteSegments({ machine, store }: Member, before: number): Promise<number> {
  machine.useFeatureVersion!(machine.featureVersionMax!)
  const { firstToken } = store.state.segments.segmentOf(before)
  while (store.firstToken() < firstToken) await deleteStep(store, firstToken)
  return firstToken
}

t.test('a table whose trailer cannot be read is rebuilt', async t => {
  const options = dcbDisk(undefined, LARGE)
  const fs = options.fs as FaultyFileSystem
  const member = await Member.open(options)
  await fill(member.store, 5000)
  await member.checkpoint()
  await untilIndexIdle(member.store)
  const firstToken = await deleteSegments(member, 2000)
  await member.close()
  fs.injectFault((operation, path) =>
    operation === 'read' && path.startsWith(`${TABLES}/0-`) ? new Error('EIO') : undefined
  )
  const { store } = await Member.open(options)
  t.match(await untilIndexIdle(store), { unindexedEvents: 0 })
  t.equal((await source(store, { ...ODD, from: firstToken })).length, (5000 - firstToken) / 2)
})

t.test('the tables survive a crash right after retention has deleted the first', async t => {
  const options = dcbDisk(undefined, LARGE)
  const crashed = await Member.open(options)
  await fill(crashed.store, 2500)
  const { tables } = await untilIndexIdle(crashed.store)
  await crashed.checkpoint()
  await deleteSegments(crashed, 2000)
  const remaining = (await untilIndexIdle(crashed.store)).tables
  t.ok(remaining > 0 && remaining < tables)
  await options.store.close()
  const member = await Member.open(options)
  t.equal(member.store.feature(dcbFeature).indexStats.tables, tables)
  member.machine.useFeatureVersion!(member.machine.featureVersionMax!)
  await member.sequencer.follow(options.history.entries.length)
  await member.checkpoint()
  await untilIndexIdle(member.store)
  t.equal((await options.fs.list(TABLES)).length, remaining, 'a checkpoint lets the files go')
})

t.test('the shared filter does not fill up with the tags that retention has deleted', async t => {
  const { forTerms } = TermBloomFilter
  TermBloomFilter.forTerms = () => forTerms(0)
  t.teardown(() => Object.assign(TermBloomFilter, { forTerms }))
  // The filter has room for 8,192 tags, and the context never has more than 4,500.
  const index = { missesBeforeFilter: 1, filterBytesMax: 16 * 1024 }
  const member = await Member.open(dcbDisk(undefined, { ...LARGE, index }))
  const { store } = member
  await fill(store, 2000)
  for (let head = 3000; head <= 11_000; head += 1000) {
    await fill(store, 1000)
    const firstToken = await deleteSegments(member, head - 1500)
    await untilIndexIdle(store)
    await source(store, { from: firstToken, criteria: [{ tags: [ownTag(head)] }] })
    await untilIndexIdle(store)
    const stored = Array.from({ length: head - firstToken }, (_, i) => firstToken + i)
    t.ok(isDecided(store, firstToken, [head]), `after ${head} events`)
    t.notOk(stored.some(token => isDecided(store, firstToken, [token])))
  }
  await member.close()
  t.equal(member.eventStore.indexMemory.stats.filterBytes, 0)
})
