import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import { type ScannedEvent, ServerError, scanEvent } from '../../../wire/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState, StateServices } from '../../core/feature.js'
import { CACHED_AGGREGATES_MAX } from '../../core/index/indexed-segments.js'
import {
  bucketForAggregate,
  bucketForContext,
  decodeSortable,
  encodeSortable
} from '../../core/state/keys.js'

/** The log entry kinds for aggregate snapshots. The body of both is the snapshot as an encoded `Event`. */
export const SnapshotEntry = {
  /** Rejected if its sequence number is higher than that of the aggregate's last event. */
  checked: 2,
  /**
   * Stored without a check in `apply`. In a DCB context, the proposer has already checked the sequence number. Since
   * `SEQUENCE_CHECK_VERSION`, this kind is also used if the check is disabled on the proposer.
   */
  unchecked: 6
} as const

/**
 * Starting with this feature version, the entry kind determines whether a snapshot's sequence number is checked. In earlier versions, each
 * replica used its own setting.
 */
export const SEQUENCE_CHECK_VERSION = 2

export interface SnapshotOptions {
  /** axoniq.axonserver.check-sequence-nr-for-snapshots */
  readonly checkSnapshotSequence: boolean
}

export interface SnapshotStateDeps {
  readonly options: SnapshotOptions
}

/** Applies the entries that store snapshots. */
export class SnapshotState implements FeatureState<number> {
  readonly stored: SnapshotStore

  constructor(
    private readonly context: StateServices,
    count: number,
    private readonly deps: SnapshotStateDeps
  ) {
    this.stored = new SnapshotStore(context, count)
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    if (kind === SnapshotEntry.unchecked) return undefined
    return this.context.index.prepare([scanEvent(entryBody(data)).aggregateIdentifier])
  }

  apply({ kind }: EntryHeader, entry: CommittedEntry): ServerError | undefined {
    const event = entryBody(entry.data)
    const head = scanEvent(event)
    const refusal = kind === SnapshotEntry.checked ? this.#check(head) : undefined
    if (refusal === undefined) this.stored.put(head.aggregateIdentifier, head.sequenceNumber, event)
    return refusal
  }

  save(): number {
    return this.stored.count
  }

  async close(): Promise<void> {
    this.stored.close()
  }

  #check({ aggregateIdentifier, sequenceNumber }: ScannedEvent): ServerError | undefined {
    const { featureVersion, index } = this.context
    if (featureVersion < SEQUENCE_CHECK_VERSION && !this.deps.options.checkSnapshotSequence) return undefined
    const highest = index.highestSequence(aggregateIdentifier)
    assert(highest !== undefined, 'prepare() must be called before apply()')
    return sequenceNumber <= highest
      ? undefined
      : invalidSnapshotError({ aggregateIdentifier, sequenceNumber }, highest)
  }
}

/** Creates the error for an invalid snapshot sequence number. The tests of released clients compare this exact text. */
export function invalidSnapshotError(
  { aggregateIdentifier, sequenceNumber }: Pick<ScannedEvent, 'aggregateIdentifier' | 'sequenceNumber'>,
  highest: number
): ServerError {
  return new ServerError(
    'AXONIQ-2000',
    `Invalid sequence number while storing snapshot. Highest aggregate ${aggregateIdentifier} sequence number: ${highest}, snapshot sequence ${sequenceNumber}.`
  )
}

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
