import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { KeyKind } from '../../src/eventstore/core/state/keys.js'
import { purgeRange } from '../../src/eventstore/core/state/purge.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import type { KeyRange } from '../../src/storage/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../src/storage/testing.js'
import { eventually } from '../plugins/grpc/fixture.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member, transferState } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

const SEEDS = process.env.CI_FULL === '1' ? 200 : 4
const SIZES = { segmentBytesMax: 2048, extentBytes: 512, tailBytesMax: 256 }
const NAMES = ['order-', 'größe-', '\u{1F600}', '\u0000', '\uFFFD']

/** Responds late, with the data as of the call, so that appends and checkpoints happen during a lookup. */
class SlowStore extends CrashingKeyValueStore {
  override iterate(range: KeyRange) {
    const entries = super.iterate(range)
    return (async function* () {
      for await (const entry of entries) {
        await nextTurn()
        yield entry
      }
    })()
  }
}

/** A member with a cache and a filter, plus a reference map of the results that it must return. */
class Trial {
  readonly #history = new GroupHistory()
  readonly #store = new SlowStore()
  readonly #events = new Map<string, Buffer[]>()
  readonly #random: SeededRandom
  readonly #fs: FaultyFileSystem
  member!: Member

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#fs = new FaultyFileSystem({ seed })
  }

  async open(): Promise<void> {
    const event = {
      ...SIZES,
      index: { missesBeforeFilter: 1 + this.#random.below(4) },
      readCacheBytesMax: 100_000
    }
    const known = this.#history.lastIndex
    this.member = await Member.open(
      disk(this.#history, { fs: this.#fs.attach(), store: this.#store, known, event })
    )
  }

  async restart(): Promise<void> {
    await this.member.close()
    await this.open()
  }

  async crash(): Promise<void> {
    await this.member.store.state.segments.flush()
    this.#fs.crash()
    this.#store.crash(this.#random)
    await this.open()
  }

  async loseIndexes(): Promise<void> {
    await this.member.close()
    await this.#store.open()
    for (const kind of [KeyKind.aggregateRun, KeyKind.highestSequence, KeyKind.extentMarker, KeyKind.extent])
      await purgeRange(this.#store, { gte: Buffer.of(kind), lt: Buffer.of(kind + 1) })
    await this.#store.close()
    await this.open()
  }

  /** Receives state from a sender that has no cache or filter, and holds aggregates that the receiver's filter has never seen. */
  async receiveState(): Promise<void> {
    const event = { ...SIZES, readCacheBytesMax: 0, index: { filterBytesMax: 0 } }
    const sender = await Member.open(disk(this.#history, { known: this.#history.lastIndex, event }))
    for (let i = 0; i < 40; i++) await this.#append(sender)
    await transferState(sender, this.member)
    await sender.close()
  }

  /** Appends events concurrently with reads and checkpoints. */
  async work(): Promise<void> {
    const running: Promise<void>[] = []
    for (let i = 0; i < 60; i++) {
      await this.#append(this.member)
      running.push(this.#read(this.#anyId()))
      if (this.#random.chance(0.2)) running.push(this.member.checkpoint())
      if (this.#random.chance(0.3)) await nextTurn()
    }
    await Promise.all(running)
  }

  async verify(): Promise<void> {
    const { store, eventStore } = this.member
    for (let i = 0; i < 4; i++)
      assert.equal(await store.feature(aggregateFeature).highestSequence(`absent-${i}`), -1)
    await eventually(() => eventStore.indexMemory.stats.filtersReady === 1, 'the filter is complete')
    for (const [id, events] of this.#events) {
      await assert.rejects(store.feature(aggregateFeature).append([event(id, 0)]), { code: 'AXONIQ-2000' })
      assert.equal(await store.feature(aggregateFeature).highestSequence(id), events.length - 1)
      await this.#read(id)
      await this.#read(id)
    }
  }

  async #append({ store }: Member): Promise<void> {
    const id = this.#anyId()
    const events = this.#events.get(id) ?? []
    await store.feature(aggregateFeature).append([event(id, events.length)])
    this.#events.set(id, [...events, event(id, events.length)])
  }

  async #read(aggregateId: string): Promise<void> {
    const confirmed = this.#events.get(aggregateId) ?? []
    const initialSequence = this.#random.below(confirmed.length + 1)
    const request = { aggregateId, initialSequence, maxSequence: 0 }
    const read: Buffer[] = []
    this.member.store.feature(aggregateFeature).prefetcher.commandSent(aggregateId)
    for await (const events of this.member.store.feature(aggregateFeature).events(request))
      read.push(...events)
    assert(initialSequence + read.length >= confirmed.length, `events of ${aggregateId} are missing`)
    assert.deepEqual(
      read,
      read.map((_, i) => event(aggregateId, initialSequence + i))
    )
  }

  #anyId(): string {
    const n = this.#random.below(this.#random.chance(0.6) ? 6 : 1000)
    return `${NAMES[n % NAMES.length]}${n}`
  }
}

for (const incident of ['restart', 'crash', 'loseIndexes', 'receiveState'] as const) {
  t.test(
    `no existing aggregate is mistaken for a new one, and no read misses an event: ${incident}`,
    { timeout: 600_000 },
    async t => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const trial = new Trial(seed)
        await trial.open()
        await trial.work()
        for (let round = 0; round < 2; round++) {
          await trial[incident]()
          await trial.work()
          await trial.verify()
        }
        await trial.member.close()
        const { cacheHits, filterBytes } = trial.member.eventStore.indexMemory.stats
        t.ok(
          cacheHits > 0 && filterBytes === 0,
          `seed ${seed}: the cache was used, and all filters were freed`
        )
      }
    }
  )
}
