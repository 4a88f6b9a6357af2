import t, { type Test } from 'tap'
import { dcbFeature, encodeRetryMarker } from '../../../src/eventstore/index.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { eventually } from '../../plugins/grpc/fixture.js'
import { appendRequest, type PlainSelection, sourceRequest, tagsRequest } from '../../support/dcb-messages.js'
import { streamEvents } from '../batches.js'
import { GroupHistory, Member, transferState } from '../transfer-fixture.js'
import { append, commit, dcbDisk, idOf, source, untilIndexIdle } from './dcb-fixture.js'
import { ReferenceStore } from './reference-store.js'

const NAMES = ['A', 'B', 'C', '', 'N'.repeat(300)]
/** Includes tags that differ only in where the key ends or in their last byte, and one that resembles a name. */
const COMMON_TAGS = ['a=b', 'ab=', '=ab', '=', '=A', `k=${'v'.repeat(300)}1`, `k=${'v'.repeat(300)}2`]

/** Generates random appends, conditions and tag changes, and applies the resulting log to a reference model. */
class Load {
  readonly plain = new ReferenceStore()
  readonly history = new GroupHistory()
  readonly #random: SeededRandom
  #applied = 0
  #ids = 0
  refusedInApply = 0

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
  }

  /** Runs several calls concurrently, so that some conflicts escape the leader's check and are caught only by `apply`. */
  async round({ store }: Member): Promise<void> {
    const { plain } = this
    const changes = this.#some(plain.events.length === 0 ? 0 : 2, () => {
      const request = tagsRequest(Math.max(0, this.#position()) % plain.events.length, this.#tags())
      return store.feature(dcbFeature).tags[this.#random.chance(0.5) ? 'add' : 'remove'](request)
    })
    const appends = this.#some(8, async () => {
      for (let ticks = this.#random.below(60); ticks > 0; ticks--) await undefined
      const events = [this.#event(), ...this.#some(2, () => this.#event())]
      const unless = this.selection()
      return { id: events[0]!.id, unless, outcome: await append(store, events, unless) }
    })
    const [results] = await Promise.all([Promise.all(appends), ...changes])
    const unexplained = new Set(results.filter(({ outcome }) => outcome === 'conflict'))
    for (;;) {
      for (const result of unexplained) if (plain.select(result.unless).length > 0) unexplained.delete(result)
      const entry = this.history.entries[this.#applied]
      if (entry === undefined) break
      this.#applied++
      if (!plain.apply(entry.data)) this.refusedInApply++
    }
    this.refusedInApply -= changes.length
    if (unexplained.size > 0) throw new Error(`rejected without a match: ${JSON.stringify([...unexplained])}`)
    for (const { id, outcome } of results) {
      const token = plain.events.findLastIndex(event => event.id === id)
      if (outcome !== (token < 0 ? 'conflict' : token))
        throw new Error(`${id} returned ${outcome}, but a scan finds ${token}`)
    }
  }

  async compare(t: Test, { store }: Member, what: string): Promise<void> {
    const selections = [
      { from: 0, criteria: [] },
      ...Array.from({ length: 25 }, (_, i) => ({ ...this.selection(), from: i * 7 }))
    ]
    const found = await Promise.all(selections.map(selection => source(store, selection)))
    t.equal(JSON.stringify(found), JSON.stringify(selections.map(each => this.ids(each))), what)
  }

  ids(selection: PlainSelection): string[] {
    return this.plain.select(selection).map(token => this.plain.events[token]!.id)
  }

  selection(): PlainSelection {
    const criteria = this.#some(3, () => ({
      tags: this.#tags(),
      names: this.#some(2, () => this.#pick(NAMES))
    }))
    return { from: this.#position(), criteria }
  }

  #event() {
    return {
      id: `e${this.#ids++}`,
      name: this.#pick(NAMES),
      tags: this.#tags(),
      payloadBytes: this.#random.below(100)
    }
  }

  #position(): number {
    const head = this.plain.events.length
    return this.#random.chance(0.8) ? head + 2 - this.#random.below(6) : this.#random.below(head + 2) - 1
  }

  #tags(): string[] {
    return this.#some(3, () =>
      this.#random.chance(0.7) ? this.#pick(COMMON_TAGS) : `rare=${this.#random.below(60)}`
    )
  }

  #some<T>(countMax: number, make: () => T): T[] {
    return Array.from({ length: this.#random.below(countMax + 1) }, make)
  }

  #pick(items: readonly string[]): string {
    return items[this.#random.below(items.length)]!
  }
}

for (let seed = 1; seed <= (process.env.CI_FULL ? 40 : 2); seed++) {
  t.test(`append results and reads match a full scan on every member (seed ${seed})`, async t => {
    const load = new Load(seed)
    const options = dcbDisk(load.history)
    let leader = await Member.open(options)
    const follower = await Member.open(dcbDisk(load.history, { segmentBytesMax: 5000 }))
    for (let phase = 0; phase < 4; phase++) {
      for (let round = 0; round < 50; round++) await load.round(leader)
      await load.compare(t, leader, 'the leader')
      await leader.checkpoint()
      if (phase === 2) await transferState(leader, follower)
      await follower.sequencer.follow(load.history.entries.length)
      await load.compare(t, follower, phase === 2 ? 'a member whose files were replaced' : 'a follower')
      await untilIndexIdle(follower.store)
      t.match(await untilIndexIdle(leader.store), { unindexedEvents: 0 })
      await leader.close()
      leader = await Member.open({ ...options, known: load.history.entries.length })
    }
    // The number of races per round depends on how fast the checks run.
    for (let round = 0; round < 500 && load.refusedInApply <= 10; round++) await load.round(leader)
    await load.compare(t, leader, 'after a restart')
    t.ok(load.refusedInApply > 10, `apply rejected ${load.refusedInApply} appends`)
  })
}

const SEAT = { id: 'mine', name: 'Reserved', tags: ['seat=1'] }
const SEAT_IS_FREE = { from: 0, criteria: [{ tags: ['seat=1'] }] }

t.test(
  'a tag added between the check and apply violates the condition, unless it is removed again',
  async t => {
    for (const isRemoved of [false, true]) {
      const history = new GroupHistory()
      const [former, leader] = [await Member.open(dcbDisk(history)), await Member.open(dcbDisk(history))]
      await append(leader.store, [{ id: 'old', name: 'A', tags: [] }])
      await former.sequencer.follow(1)
      await former.store.feature(dcbFeature).tags.add(tagsRequest(0, SEAT.tags))
      if (isRemoved) await former.store.feature(dcbFeature).tags.remove(tagsRequest(0, SEAT.tags))
      t.equal(await append(leader.store, [SEAT], SEAT_IS_FREE), isRemoved ? 1 : 'conflict')
    }
  }
)

t.test('a retried append is stored once and returns the result of the first attempt', async t => {
  const { store } = await Member.open(dcbDisk())
  const request = appendRequest([SEAT, { ...SEAT, id: 'second' }], SEAT_IS_FREE)
  const repeat = (message: Buffer) => commit(store, [message, encodeRetryMarker(0)])
  t.same(
    await Promise.all([repeat(request), commit(store, [request])]),
    [0, 0],
    'while the first attempt is in flight'
  )
  t.equal(await repeat(request), 0, 'after the first attempt was stored')
  const renamed = appendRequest(
    [
      { ...SEAT, name: 'Renamed' },
      { ...SEAT, id: 'second' }
    ],
    SEAT_IS_FREE
  )
  t.equal(await repeat(renamed), 0, 'if an interceptor has changed its name differently')
  t.equal(await commit(store, [request]), 'conflict', 'a duplicate sent by the client is rejected')
  t.equal(await repeat(appendRequest([{ ...SEAT, id: 'other' }], SEAT_IS_FREE)), 'conflict')
  t.equal(
    await repeat(appendRequest([{ ...SEAT, id: 'lost' }], { ...SEAT_IS_FREE, from: 2 })),
    2,
    'after the first attempt was lost'
  )
  const unsafe = {
    'without a condition': appendRequest([SEAT]),
    'without an identifier': appendRequest([{ ...SEAT, id: '' }], { ...SEAT_IS_FREE, from: 3 }),
    'with a marker beyond the head': appendRequest([{ ...SEAT, id: 'new' }], { ...SEAT_IS_FREE, from: 4 }),
    'stored below its marker': appendRequest([SEAT], { ...SEAT_IS_FREE, from: 3 }),
    'not matching its own criteria': appendRequest([{ ...SEAT, tags: [] }], { ...SEAT_IS_FREE, from: 3 })
  }
  for (const [what, message] of Object.entries(unsafe))
    await t.rejects(repeat(message), /cannot be retried/, what)
  t.same(await source(store, SEAT_IS_FREE), ['mine', 'second', 'lost'])
})

t.test('a stream delivers each match once while events arrive and a transfer replaces the state', async t => {
  const history = new GroupHistory()
  const [leader, follower] = [await Member.open(dcbDisk(history)), await Member.open(dcbDisk(history))]
  const { reads } = follower.store.feature(dcbFeature)
  const life = new AbortController()
  const seen: string[] = []
  const reading = (async () => {
    for await (const events of streamEvents(reads, reads.decodeSelection(sourceRequest(SEAT_IS_FREE)), life))
      seen.push(...events.map(({ event }) => idOf(event)))
  })()
  for (let i = 0; i < 600; i++) {
    await append(leader.store, [{ id: `${i}`, name: 'A', tags: [`seat=${i % 3}`] }])
    if (i === 400) await transferState(leader, follower)
    else if (i < 200 || i > 400) await follower.sequencer.follow(i + 1)
    if (i % 7 === 0) await new Promise(resolve => setImmediate(resolve))
  }
  await eventually(() => seen.length >= 200, 'the stream reaches the head')
  t.same(
    seen,
    Array.from({ length: 200 }, (_, i) => `${3 * i + 1}`)
  )
  follower.store.endStreams()
  await reading
  t.match(life.signal.reason, { code: 'AXONIQ-1400' })
  t.same([reads.openStreams, follower.store.options.tail.size], [0, 0])
})

t.test('a stream positioned beyond the head is reported for as long as it is open', async t => {
  const { store } = await Member.open(dcbDisk())
  await append(store, [SEAT])
  const streams = [1, 2].map(from =>
    store
      .feature(dcbFeature)
      .reads.stream({ from, criteria: [] }, { view: 'dcb' }, new AbortController(), `from ${from}`)
  )
  for (const stream of streams) await stream.next()
  await eventually(() => store.outOfRangeReaders.list().length > 0, 'the stream is reported')
  t.same(store.outOfRangeReaders.list(), [{ reader: 'an application (from 2)', fromToken: 2, lastToken: 0 }])
  for (const stream of streams) await stream.return(undefined)
  t.same(store.outOfRangeReaders.list(), [])
})

t.test('an append without events returns the head and writes no log entry', async t => {
  const options = dcbDisk()
  const { store } = await Member.open(options)
  await append(store, [{ id: 'a', name: 'A', tags: [] }])
  t.same([await append(store, []), options.history.lastIndex], [1, 1])
})

t.test('the tags of an event cannot grow beyond 1 MiB', async t => {
  const { store } = await Member.open(dcbDisk())
  const { tags } = store.feature(dcbFeature)
  const large = (prefix: string) =>
    Array.from({ length: 10 }, (_, i) => `${prefix}${i}=${'v'.repeat(60_000)}`)
  await append(store, [{ id: 'a', name: 'A', tags: [] }])
  await tags.add(tagsRequest(0, large('a')))
  await t.rejects(tags.add(tagsRequest(0, large('b'))), {
    code: 'AXONIQ-2001',
    message: /would exceed 1048576/
  })
  t.equal((await tags.get(tagsRequest(0))).length, 10)
})
