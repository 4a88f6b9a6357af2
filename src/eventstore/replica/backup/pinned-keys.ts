import assert from 'node:assert'
import type { KeyRange, KeyValueStore } from '../../../storage/index.js'
import { type ChangeLog, KEY_SETS, type KeySet, type LogRef, type Mark } from '../../core/state/change-log.js'
import {
  encodeKeyValue,
  toAbsoluteKey,
  toRelativeKey,
  wholeItemsLength
} from '../../core/state/key-values.js'
import { bucketRange } from '../../core/state/keys.js'

/** A batch of keys and values from one set of one context, encoded with `encodeKeyChange`. */
export interface KeyChunk {
  readonly group: number
  readonly set: KeySet
  readonly items: Buffer
}

/** What the previous backup has of a set of keys. */
export interface EarlierKeys {
  /** The id with which that backup has confirmed its marks. */
  readonly mark: string
  /** Returns whether it is worth adding so many bytes of changes to it, rather than dumping the keys again. */
  isWorthContinuing(changeBytes: number): boolean
}

/** A context whose keys are to be pinned. */
export interface KeysToPin {
  readonly group: number
  readonly keySpace: number
  /** Whether the changes from now on are to be logged. */
  readonly isLogged: boolean
  earlier(set: KeySet): EarlierKeys | undefined
}

interface PinnedSet extends LogRef {
  readonly group: number
  readonly earlier: EarlierKeys | undefined
  /** The marks of the previous backup, and of this one. */
  readonly from: Mark | undefined
  readonly to: Mark | undefined
}

type Entry = readonly [key: Buffer, value: Buffer]
type Pause = () => Promise<void>

const CHUNK_BYTES = 2 * 1024 * 1024
const KEYS_PER_PAUSE = 512
/** The store allows 1,000 open iterators, and a node can have many more sets of keys. */
const ITERATORS_MAX = 300

/** The keys of several contexts as of one checkpoint. Each set comes either as a sorted dump, or as the changes since an earlier backup. */
export class PinnedKeys {
  readonly #sets: readonly PinnedSet[]
  readonly #continued: readonly PinnedSet[]
  readonly #dumps: { readonly sets: readonly PinnedSet[]; readonly entries: AsyncIterator<Entry> }[]
  /** Covers the logs of all continued sets. */
  readonly #changes: AsyncIterator<Entry> | undefined

  /** Must not run concurrently with a checkpoint. All iterators are created in the same tick, so that they see the same state. */
  constructor(
    private readonly store: KeyValueStore,
    private readonly log: ChangeLog,
    contexts: readonly KeysToPin[]
  ) {
    this.#sets = contexts
      .toSorted((a, b) => a.keySpace - b.keySpace)
      .flatMap(context => KEY_SETS.map(set => this.#mark(context, set)))
    const dumped = this.#chooseDumps()
    this.#continued = this.#sets.filter(set => !dumped.has(set))
    const open = (range: KeyRange) => store.iterate(range)[Symbol.asyncIterator]()
    this.#dumps = this.#rangesOf(this.#sets.filter(set => dumped.has(set))).map(({ sets, range }) => ({
      sets,
      entries: open(range)
    }))
    const ranges = this.#continued.map(set => log.rangeOf(set, set.from!.offset, set.to!.offset))
    this.#changes = ranges[0] && open({ gte: ranges[0].gte, lt: ranges.at(-1)!.lt })
  }

  /** Returns whether `chunks` has only the changes to a set. */
  isContinued(group: number, set: KeySet): boolean {
    return this.#continued.some(each => each.group === group && each.set === set)
  }

  /** Yields the dumps and the changes, and awaits `pause` after every few milliseconds of work. Can be iterated only once. */
  async *chunks(pause: Pause): AsyncGenerator<KeyChunk> {
    const chunk = new ChunkBuilder()
    let current: PinnedSet | undefined
    const finish = () => ({ group: current!.group, set: current!.set, items: chunk.take() })
    let count = 0
    for (const { sets, entries } of this.#dumps) {
      const byKeySpace = new Map(sets.map(set => [set.keySpace, set]))
      for await (const [key, value] of { [Symbol.asyncIterator]: () => entries }) {
        if (++count % KEYS_PER_PAUSE === 0) await pause()
        const set = byKeySpace.get(key.readUInt32BE(1))
        if (set === undefined) continue
        if (set !== current && chunk.bytes > 0) yield finish()
        current = set
        if (chunk.add(encodeKeyValue(toRelativeKey(key), value))) yield finish()
      }
    }
    if (chunk.bytes > 0) yield finish()
    yield* this.#changeChunks(pause)
  }

  /**
   * Reads the next chunk of a sorted dump that is spread over several backups. It comes from the store as it is now, so it is valid only
   * together with the changes that the next backup gets. `last` is absent once the set has no more keys.
   */
  async laterChunk(
    { group, set }: Omit<KeyChunk, 'items'>,
    after: Buffer | undefined,
    pause: Pause
  ): Promise<{ items: Buffer; last?: Buffer }> {
    const { keySpace } = this.#sets.find(each => each.group === group)!
    const chunk = new ChunkBuilder()
    let count = 0
    for (const kind of this.log.kindsOf(set).filter(kind => kind >= (after?.[0] ?? 0))) {
      const { gte, lt } = bucketRange(kind, keySpace)
      const start = after?.[0] === kind ? Buffer.concat([toAbsoluteKey(after, keySpace), Buffer.of(0)]) : gte
      for await (const [key, value] of this.store.iterate({ gte: start, lt })) {
        if (++count % KEYS_PER_PAUSE === 0) await pause()
        const last = toRelativeKey(key)
        if (chunk.add(encodeKeyValue(last, value))) return { items: chunk.take(), last }
      }
    }
    return { items: chunk.take() }
  }

  /** Lets the next backup continue from this one, which must be complete, and no longer from the previous one. */
  confirm(id: string): void {
    for (const { to } of this.#sets) if (to !== undefined) to.id = id
  }

  async close(): Promise<void> {
    for (const { entries } of this.#dumps) await entries.return?.()
    await this.#changes?.return?.()
    const unused = new Set(this.#sets.flatMap(({ from, to }) => (to?.id === undefined ? to : from) ?? []))
    if (this.#sets.some(({ to }) => to !== undefined)) await this.log.release(unused)
  }

  #mark({ group, keySpace, isLogged, earlier: earlierOf }: KeysToPin, set: KeySet): PinnedSet {
    const ref = { keySpace, set }
    const earlier = isLogged ? earlierOf(set) : undefined
    const from = earlier && this.log.find(ref, earlier.mark)
    return { ...ref, group, earlier, from, to: isLogged ? this.log.mark(ref) : undefined }
  }

  /** Returns the sets that must be dumped, and as many of those that had better be as there are iterators for. */
  #chooseDumps(): Set<PinnedSet> {
    const dumped = new Set(this.#sets.filter(({ from }) => from === undefined))
    let iterators = this.#iteratorsFor([...dumped])
    for (const set of this.#sets) {
      if (dumped.has(set) || set.earlier!.isWorthContinuing(set.to!.offset - set.from!.offset)) continue
      iterators += this.#iteratorsFor([set])
      if (iterators <= ITERATORS_MAX) dumped.add(set)
    }
    return dumped
  }

  #iteratorsFor(sets: readonly PinnedSet[]): number {
    return sets.reduce((sum, { set }) => sum + this.log.kindsOf(set).length, 0)
  }

  /** Returns a range for each kind of each set. If those are too many, the sets share ranges, in which other contexts are skipped. */
  #rangesOf(dumped: readonly PinnedSet[]): { sets: readonly PinnedSet[]; range: KeyRange }[] {
    const groups =
      this.#iteratorsFor(dumped) <= ITERATORS_MAX
        ? dumped.map(set => [set])
        : [...Map.groupBy(dumped, ({ set }) => set).values()]
    return groups.flatMap(sets =>
      this.log.kindsOf(sets[0]!.set).map(kind => ({
        sets,
        range: {
          gte: bucketRange(kind, sets[0]!.keySpace).gte,
          lt: bucketRange(kind, sets.at(-1)!.keySpace).lt
        }
      }))
    )
  }

  /** A log is cut into values anywhere, but a chunk must end with an item. */
  async *#changeChunks(pause: Pause): AsyncGenerator<KeyChunk> {
    let count = 0
    for (const pinned of this.#continued) {
      const { group, set, from, to } = pinned
      let values: Buffer[] = []
      let bytes = 0
      for (let { offset } = from!; offset < to!.offset;) {
        if (++count % KEYS_PER_PAUSE === 0) await pause()
        const { done, value: entry } = await this.#changes!.next()
        const order = done ? 1 : entry[0].compare(this.log.rangeOf(pinned, offset).gte)
        assert(order <= 0, `the change log of group ${group} has a gap at offset ${offset}`)
        if (order < 0) continue
        const [, value] = entry as Entry
        values.push(value)
        bytes += value.length
        offset += value.length
        if (bytes < CHUNK_BYTES && offset < to!.offset) continue
        const joined = Buffer.concat(values)
        const length = wholeItemsLength(joined)
        if (length > 0) yield { group, set, items: joined.subarray(0, length) }
        values = [joined.subarray(length)]
        bytes = 0
      }
    }
  }
}

/** Joins items into a chunk. Keeping each until its chunk is complete would fill the old generation with small buffers. */
class ChunkBuilder {
  bytes = 0
  readonly #buffer = Buffer.allocUnsafe(CHUNK_BYTES)
  #last: Buffer[] = []

  /** Returns true if the chunk is full, and must be taken. */
  add(item: Buffer): boolean {
    if (this.bytes + item.length >= CHUNK_BYTES) this.#last = [item]
    else this.bytes += item.copy(this.#buffer, this.bytes)
    return this.#last.length > 0
  }

  take(): Buffer {
    const items = Buffer.concat([this.#buffer.subarray(0, this.bytes), ...this.#last.splice(0)])
    this.bytes = 0
    return items
  }
}
