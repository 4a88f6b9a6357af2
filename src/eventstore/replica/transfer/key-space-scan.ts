import assert from 'node:assert'
import { createHash } from 'node:crypto'
import type { KeyValueStore } from '../../../storage/index.js'
import { encodeKeyValue, toRelativeKey } from '../../core/state/key-values.js'
import { bucketRange } from '../../core/state/keys.js'
import { CHUNK_BYTES_MAX, type RangeChunk } from './chunks.js'
import type { KeyRangeDigest } from './manifest.js'

type Item = readonly [key: Buffer, value: Buffer]

/** Target size of a range. Items are added to a range until it has reached this size. */
const RANGE_BYTES = 512 * 1024
/** Maximum total size of the items in a chunk. The rest of the chunk is reserved for the range's end key, which may be long. */
const CHUNK_ITEM_BYTES_MAX = CHUNK_BYTES_MAX - 256 * 1024
/** A range that has grown beyond this size is sent without comparing its digest. */
const COMPARED_BYTES_MAX = 4 * RANGE_BYTES
const NOTHING = Buffer.alloc(0)

/** Returns the truncated SHA-256 digest of a range's encoded items. */
export function rangeDigest(items: Buffer): string {
  return createHash('sha256').update(items).digest('base64').slice(0, 24)
}

/** A single-use scan over all keys of a key space, as they were when the scan was created. */
export class KeySpaceScan {
  readonly #iterators: AsyncIterator<Item>[]
  /** The pending first read of each iterator. An element is cleared once its result has been consumed. */
  #firsts: (Promise<IteratorResult<Item>> | undefined)[] | undefined
  #peeked: Item | undefined
  #current = 0
  #reading: Promise<unknown> = Promise.resolve()
  #closed = false

  /** Creates all iterators in the same tick, so that they see the same snapshot. Must not run concurrently with a checkpoint. */
  constructor(store: KeyValueStore, keyKinds: readonly number[], keySpace: number) {
    this.#iterators = keyKinds.map(kind => store.iterate(bucketRange(kind, keySpace))[Symbol.asyncIterator]())
  }

  /** Closes the iterators. It waits for any read in progress first, because an engine cannot close an iterator during a read. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#reading.catch(() => {})
    for (const iterator of this.#iterators.splice(0)) await iterator.return?.()
  }

  /**
   * Yields all items, grouped into ranges. If the receiver already has an identical range, its items are omitted. The yielded ranges never
   * cross a boundary between the receiver's ranges.
   */
  async *chunks(have: readonly KeyRangeDigest[]): AsyncGenerator<RangeChunk> {
    let at: Buffer = NOTHING
    for (const range of have) {
      if (at.compare(range.start) < 0) yield* this.#changedUpTo(range.start)
      yield* this.#compared(range)
      if (isLastKeyRange(range.end)) return
      at = range.end
    }
    yield* this.#changedUpTo(undefined)
  }

  async *#changedUpTo(end: Buffer | undefined): AsyncGenerator<RangeChunk> {
    for (;;) {
      const { items, last } = await this.#take(end, RANGE_BYTES)
      const isWhole = !(await this.#hasItem(end))
      yield* splitIntoChunks(isWhole ? (end ?? NOTHING) : last!, items)
      if (isWhole) return
    }
  }

  async *#compared(range: KeyRangeDigest): AsyncGenerator<RangeChunk> {
    const end = isLastKeyRange(range.end) ? undefined : range.end
    const { items, last } = await this.#take(end, COMPARED_BYTES_MAX)
    if (await this.#hasItem(end)) {
      yield* splitIntoChunks(last!, items)
      yield* this.#changedUpTo(end)
      return
    }
    const bytes = Buffer.concat(items)
    if (rangeDigest(bytes) === range.digest)
      yield { kind: 'range', end: range.end, isUnchanged: true, hasMore: false, items: NOTHING }
    else yield* splitIntoChunks(range.end, items)
  }

  /** Consumes items up to `end` until they total `bytesMax` bytes. Returns at least one item if there is any. */
  async #take(
    end: Buffer | undefined,
    bytesMax: number
  ): Promise<{ items: Buffer[]; last: Buffer | undefined }> {
    const items: Buffer[] = []
    let bytes = 0
    let last: Buffer | undefined
    while (bytes < bytesMax && (await this.#hasItem(end))) {
      const [key, value] = this.#peeked!
      this.#peeked = undefined
      last = key
      const item = encodeKeyValue(key, value)
      items.push(item)
      bytes += item.length
    }
    return { items, last }
  }

  /** Returns the next item. The first call starts all iterators concurrently, because most key kinds have no keys. */
  async #next(): Promise<IteratorResult<Item>> {
    if (this.#firsts === undefined) {
      this.#firsts = this.#iterators.map(iterator => iterator.next())
      await Promise.allSettled(this.#firsts)
    }
    const first = this.#firsts[this.#current]
    this.#firsts[this.#current] = undefined
    return first ?? this.#iterators[this.#current]!.next()
  }

  async #hasItem(end: Buffer | undefined): Promise<boolean> {
    while (this.#peeked === undefined && this.#current < this.#iterators.length) {
      assert(!this.#closed, 'the key space scan is closed')
      const reading = this.#next()
      this.#reading = reading
      const next = await reading
      if (next.done === true) this.#current++
      else this.#peeked = [toRelativeKey(next.value[0]), next.value[1]]
    }
    assert(!this.#closed, 'the key space scan is closed')
    if (this.#peeked === undefined) return false
    return end === undefined || this.#peeked[0].compare(end) <= 0
  }
}

/** Returns whether `end` marks the last range. An empty `end` means that the range extends to the end of the key space. */
export function isLastKeyRange(end: Buffer): boolean {
  return end.length === 0
}

function* splitIntoChunks(end: Buffer, items: readonly Buffer[]): Iterable<RangeChunk> {
  const bytes = Buffer.concat(items)
  let offset = 0
  do {
    const fragment = bytes.subarray(offset, offset + CHUNK_ITEM_BYTES_MAX)
    offset += fragment.length
    yield { kind: 'range', end, isUnchanged: false, hasMore: offset < bytes.length, items: fragment }
  } while (offset < bytes.length)
}
