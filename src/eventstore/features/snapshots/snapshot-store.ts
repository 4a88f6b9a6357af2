import type { StateServices } from '../../core/feature.js'
import { CACHED_AGGREGATES_MAX } from '../../core/index/indexed-segments.js'
import {
  bucketForAggregate,
  bucketForContext,
  decodeSortable,
  encodeSortable
} from '../../core/state/keys.js'

/** The state store key kinds for aggregate snapshots. */
export const SnapshotKeyKind = {
  /** Bucket: one aggregate. Suffix: sequence number. Value: the snapshot. */
  snapshot: 0x53,
  /** Suffix: id of an aggregate that has at least one snapshot. No value. */
  presence: 0x50
} as const

export interface StoredSnapshot {
  readonly sequenceNumber: number
  readonly event: Buffer
}

/** Selects up to `limit` snapshots by sequence number. Both bounds are inclusive. */
export interface SnapshotRange {
  readonly from: number
  readonly to: number
  readonly limit: number
}

/** The cache is bounded by its number of entries, and any reader can fill it with ids of its choice. */
const CACHED_ID_LENGTH_MAX = 256
const PRESENT = Buffer.alloc(0)

/** Stores the aggregate snapshots of a context. A new snapshot replaces an existing one with the same sequence number. */
export class SnapshotStore {
  /** Caches whether an aggregate has any snapshots. The oldest entry is evicted first. */
  readonly #presenceCache = new Map<string, boolean>()
  readonly #clearPresenceCache = () => this.#presenceCache.clear()
  readonly #watchers = new Set<(aggregateId: string, sequenceNumber: number) => void>()

  constructor(
    private readonly context: Pick<StateServices, 'options' | 'overlay' | 'keySpace'>,
    /** Total number of snapshots ever stored. While it is zero, lookups are skipped. */
    public count: number
  ) {}

  put(aggregateId: string, sequenceNumber: number, event: Buffer): void {
    const { keySpace, overlay } = this.context
    const bucket = bucketForAggregate(SnapshotKeyKind.snapshot, keySpace, aggregateId)
    overlay.put(bucket, encodeSortable(sequenceNumber), event)
    overlay.put(this.#presenceBucket(), Buffer.from(aggregateId, 'utf8'), PRESENT)
    this.count++
    this.#remember(aggregateId, true)
    for (const watcher of this.#watchers) watcher(aggregateId, sequenceNumber)
  }

  /** Calls `watcher` for each new snapshot until the returned function is called. `watcher` runs inside `apply` and must not throw. */
  watch(watcher: (aggregateId: string, sequenceNumber: number) => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Returns up to `limit` ids of aggregates that have snapshots, in byte order, starting after `after` if it is given. */
  async aggregates(after: string | undefined, limit: number): Promise<string[]> {
    const range = after === undefined ? { limit } : { gte: Buffer.from(`${after}\0`), limit }
    const items = await this.context.overlay.range(this.#presenceBucket(), range)
    return items.map(({ suffix }) => suffix.toString())
  }

  /** Returns whether an aggregate has any snapshots. */
  has(aggregateId: string): boolean | Promise<boolean> {
    return this.count > 0 && (this.#presenceCache.get(aggregateId) ?? this.#loadPresence(aggregateId))
  }

  /** Returns the newest snapshot with a sequence number of at most `to`. */
  async newest(aggregateId: string, to: number): Promise<StoredSnapshot | undefined> {
    if (!(await this.has(aggregateId))) return undefined
    const [newest] = await this.range(aggregateId, { from: 0, to, limit: 1 })
    return newest
  }

  /** Returns an aggregate's snapshots in a range, newest first. */
  async range(aggregateId: string, range: SnapshotRange): Promise<StoredSnapshot[]> {
    if (this.count === 0 || range.to < range.from) return []
    const bucket = bucketForAggregate(SnapshotKeyKind.snapshot, this.context.keySpace, aggregateId)
    const items = await this.context.overlay.range(bucket, {
      gte: encodeSortable(range.from),
      lt: encodeSortable(Math.min(range.to, Number.MAX_SAFE_INTEGER - 1) + 1),
      reverse: true,
      limit: range.limit
    })
    return items.map(item => ({ sequenceNumber: decodeSortable(item.suffix), event: item.value }))
  }

  close(): void {
    this.context.options.indexMemory.aggregateCacheBudget.remove(this.#clearPresenceCache)
  }

  /** Uses a point read rather than a range read. Most aggregates have no snapshots, and the store's Bloom filter rules those out. */
  async #loadPresence(aggregateId: string): Promise<boolean> {
    const before = this.count
    const value = await this.context.overlay.get(this.#presenceBucket(), Buffer.from(aggregateId, 'utf8'))
    if (before === this.count) this.#remember(aggregateId, value !== undefined)
    return value !== undefined
  }

  #presenceBucket(): Buffer {
    return bucketForContext(SnapshotKeyKind.presence, this.context.keySpace)
  }

  #remember(aggregateId: string, present: boolean): void {
    if (aggregateId.length > CACHED_ID_LENGTH_MAX) return
    this.#presenceCache.delete(aggregateId)
    this.#presenceCache.set(aggregateId, present)
    const { aggregateCacheBudget } = this.context.options.indexMemory
    aggregateCacheBudget.update(this.#clearPresenceCache, this.#presenceCache.size)
    if (this.#presenceCache.size <= CACHED_AGGREGATES_MAX) return
    const [oldest] = this.#presenceCache.keys()
    this.#presenceCache.delete(oldest!)
  }
}
