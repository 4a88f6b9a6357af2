import { crc32 } from 'node:zlib'
import { Semaphore } from '../../../kernel/index.js'
import type { KeyValueStore } from '../../../storage/index.js'
import { BUCKET_BYTES, type KeyChange, prefixEnd } from './keys.js'

/** A null value is a tombstone, which is kept until a checkpoint has written the deletion. */
type Bucket = Map<string, Buffer | null>

interface Layer {
  readonly buckets: Map<string, Bucket>
  bytes: number
}

export interface OverlayRange {
  /** Suffix bounds: `gte` is inclusive, and `lt` is exclusive. An absent bound is unlimited. */
  readonly gte?: Buffer
  readonly lt?: Buffer
  readonly reverse?: boolean
  readonly limit?: number
}

export interface OverlayItem {
  readonly suffix: Buffer
  readonly value: Buffer
}

const ENTRY_OVERHEAD_BYTES = 120
/** A higher limit means none, because the engines read it as a 32-bit integer. */
const LIMIT_MAX = 2 ** 30
/** Shared by all contexts of a state store. The store has a limit on open iterators, and a group stops if its `prepare` hits that limit. */
const CONCURRENT_RANGES_MAX = 128
/**
 * An engine makes several copies of a value in its threads, and the allocator keeps each thread's peak for that thread. So once a kind of
 * key has had a value of this size, few reads of that kind run at once.
 */
const LARGE_VALUE_BYTES = 512 * 1024
const CONCURRENT_LARGE_READS_MAX = 2
const rangeSlots = new WeakMap<KeyValueStore, Semaphore>()

/** Returns the number of range reads, of all contexts, that are waiting for a slot of `store`. */
export function waitingRangeReads(store: KeyValueStore): number {
  return rangeSlots.get(store)?.waiting ?? 0
}

/**
 * A write buffer that holds the changes since the last checkpoint, in layers on top of the state store. Reads see the newest value, whether
 * it is in the buffer or in the store. A checkpoint freezes the top layer, writes it to the store, and drops it from memory, so the store
 * always holds exactly the state of a checkpoint.
 */
export class StateOverlay {
  /**
   * Checksum of the keys that have been put or deleted since this field was last reset to 0. The key space is excluded because it differs
   * between replicas. Values are excluded because some contain error messages or JSON that may differ between releases.
   */
  changesDigest = 0
  /** The total `bytes` of all layers that checkpoints have written. */
  flushedBytes = 0
  /** Total size of all changes ever made, in the same unit as `bytes`. */
  writtenBytes = 0
  #layers: Layer[] = [newLayer()]
  readonly #slots: Semaphore
  /** The key kinds that have had a large value since the context was opened. */
  readonly #largeKinds = new Set<number>()
  readonly #largeSlots = new Semaphore(CONCURRENT_LARGE_READS_MAX)

  constructor(private readonly store: KeyValueStore) {
    this.#slots = rangeSlots.get(store) ?? new Semaphore(CONCURRENT_RANGES_MAX)
    rangeSlots.set(store, this.#slots)
  }

  /** Estimated memory usage of the buffered changes, in bytes. */
  get bytes(): number {
    return this.#layers.reduce((sum, layer) => sum + layer.bytes, 0)
  }

  /** The part of `bytes` that no checkpoint has started to write. */
  get unfrozenBytes(): number {
    return this.#layers.at(-1)!.bytes
  }

  put(bucket: Buffer, suffix: Buffer, value: Buffer): void {
    this.#recordSize(bucket, value)
    this.#set(bucket, suffix, value)
  }

  delete(bucket: Buffer, suffix: Buffer): void {
    this.#set(bucket, suffix, null)
  }

  /** Returns the buffered value, null if the key has been deleted, or undefined if the state store must be consulted. */
  peek(bucket: Buffer, suffix: Buffer): Buffer | null | undefined {
    const bucketKey = bucket.toString('latin1')
    const suffixKey = suffix.toString('latin1')
    for (let i = this.#layers.length - 1; i >= 0; i--) {
      const value = this.#layers[i]!.buckets.get(bucketKey)?.get(suffixKey)
      if (value !== undefined) return value
    }
    return undefined
  }

  get(bucket: Buffer, suffix: Buffer): Promise<Buffer | undefined> {
    return this.#throttle(bucket, () => this.#readValue(bucket, suffix))
  }

  /** Returns the items of one bucket, ordered by suffix. Waits if too many other range reads are in progress. */
  range(bucket: Buffer, range: OverlayRange): Promise<OverlayItem[]> {
    return this.#throttle(bucket, () => this.#slots.run(() => this.#readRange(bucket, range), this))
  }

  #throttle<T>(bucket: Buffer, read: () => Promise<T>): Promise<T> {
    return this.#largeKinds.has(bucket[0]!) ? this.#largeSlots.run(read) : read()
  }

  #recordSize(bucket: Buffer, value: Buffer | undefined): void {
    if (value !== undefined && value.length >= LARGE_VALUE_BYTES) this.#largeKinds.add(bucket[0]!)
  }

  async #readValue(bucket: Buffer, suffix: Buffer): Promise<Buffer | undefined> {
    const known = this.peek(bucket, suffix)
    if (known !== undefined) return known ?? undefined
    const value = await this.store.get(Buffer.concat([bucket, suffix]))
    this.#recordSize(bucket, value)
    return value
  }

  /** Reads the buffer first and the store second. Otherwise an item would be missed if a checkpoint moved it between the two reads. */
  async #readRange(bucket: Buffer, range: OverlayRange): Promise<OverlayItem[]> {
    const inMemory = this.#memoryItems(bucket, range)
    const limit = range.limit ?? Number.POSITIVE_INFINITY
    const found = new Map<string, Buffer>()
    let tombstones = 0
    for (const value of inMemory.values()) if (value === null) tombstones++
    const gte = range.gte === undefined ? bucket : Buffer.concat([bucket, range.gte])
    const lt = range.lt === undefined ? prefixEnd(bucket) : Buffer.concat([bucket, range.lt])
    const bounds = { gte, lt, reverse: range.reverse ?? false }
    // Values may be large, so the store stops at a limit, and the loop never exits early (see `KeyValueStore.iterate`).
    const stored = this.store.iterate(limit < LIMIT_MAX ? { ...bounds, limit: limit + tombstones } : bounds)
    for await (const [key, value] of stored) {
      const suffix = key.subarray(bucket.length).toString('latin1')
      this.#recordSize(bucket, value)
      if (!inMemory.has(suffix)) found.set(suffix, value)
    }
    for (const [suffix, value] of inMemory) if (value !== null) found.set(suffix, value)
    const suffixes = [...found.keys()].sort()
    if (range.reverse === true) suffixes.reverse()
    return suffixes.slice(0, limit).map(suffix => ({
      suffix: Buffer.from(suffix, 'latin1'),
      value: found.get(suffix)!
    }))
  }

  /** Freezes the top layer. Later changes belong to the next checkpoint. */
  freeze(): void {
    if (this.#layers.at(-1)!.buckets.size > 0) this.#layers.push(newLayer())
  }

  /** Yields the changes in all frozen layers, oldest first. */
  *frozenChanges(): Iterable<KeyChange> {
    for (const layer of this.#layers.slice(0, -1)) {
      for (const [bucket, items] of layer.buckets) {
        for (const [suffix, value] of items) {
          yield batch => {
            const key = Buffer.from(bucket + suffix, 'latin1')
            if (value === null) batch.delete(key)
            else batch.put(key, value)
          }
        }
      }
    }
  }

  /** Drops the frozen layers. Call it once the checkpoint that contains them is durable. */
  dropFrozen(): void {
    for (const { bytes } of this.#layers.slice(0, -1)) this.flushedBytes += bytes
    this.#layers = this.#layers.slice(-1)
  }

  #set(bucket: Buffer, suffix: Buffer, value: Buffer | null): void {
    const layer = this.#layers.at(-1)!
    const bucketKey = bucket.toString('latin1')
    let items = layer.buckets.get(bucketKey)
    if (items === undefined) {
      items = new Map()
      layer.buckets.set(bucketKey, items)
    }
    const suffixKey = suffix.toString('latin1')
    layer.bytes -= items.get(suffixKey)?.length ?? 0
    items.set(suffixKey, value)
    const change = `${value === null ? '-' : '+'}${bucketKey[0]}${bucketKey.slice(BUCKET_BYTES)}${suffixKey}`
    this.changesDigest = (this.changesDigest + crc32(change)) | 0
    const bytes = bucket.length + suffix.length + (value?.length ?? 0) + ENTRY_OVERHEAD_BYTES
    layer.bytes += bytes
    this.writtenBytes += bytes
  }

  #memoryItems(bucket: Buffer, range: OverlayRange): Bucket {
    const bucketKey = bucket.toString('latin1')
    const gte = range.gte?.toString('latin1')
    const lt = range.lt?.toString('latin1')
    const items: Bucket = new Map()
    for (const layer of this.#layers) {
      for (const [suffix, value] of layer.buckets.get(bucketKey) ?? []) {
        if ((gte === undefined || suffix >= gte) && (lt === undefined || suffix < lt))
          items.set(suffix, value)
      }
    }
    return items
  }
}

function newLayer(): Layer {
  return { buckets: new Map(), bytes: 0 }
}
