import type { CacheBudget } from '../../../storage/index.js'
import { aggregateBucket, contextBucket, decodeOrdered, encodeOrdered } from '../../core/state/keys.js'
import type { StateOverlay } from '../../core/state/state-overlay.js'

export const SnapshotKey = {
  /** bucket: one aggregate; suffix: sequence number; value: a snapshot */
  snapshot: 0x53,
  /** suffix: id of an aggregate that has at least one snapshot */
  presence: 0x50
} as const

export interface StoredSnapshot {
  readonly sequenceNumber: number
  readonly event: Buffer
}

export interface SnapshotRange {
  /** Inclusive. */
  readonly from: number
  /** Inclusive. */
  readonly to: number
  readonly limit: number
}

const PRESENT = Buffer.alloc(0)

/** The snapshots of a context's aggregates. A new snapshot replaces an older one with the same sequence number. */
export class SnapshotStore {
  /** Cache: whether an aggregate has any snapshot; oldest entry first. */
  readonly #known = new Map<string, boolean>()
  readonly #emptyKnown = () => this.#known.clear()
  readonly #watchers = new Set<(aggregateId: string, sequenceNumber: number) => void>()

  constructor(
    private readonly options: {
      readonly keySpace: number
      readonly state: StateOverlay
      readonly knownMax: number
      readonly budget: CacheBudget
    },
    /** Snapshots ever stored: zero means that no aggregate has one. */
    private stored: number
  ) {}

  get count(): number {
    return this.stored
  }

  put(aggregateId: string, sequenceNumber: number, event: Buffer): void {
    const { keySpace, state } = this.options
    state.put(
      aggregateBucket(SnapshotKey.snapshot, keySpace, aggregateId),
      encodeOrdered(sequenceNumber),
      event
    )
    state.put(this.#presenceBucket(), Buffer.from(aggregateId, 'utf8'), PRESENT)
    this.stored++
    this.#remember(aggregateId, true)
    for (const watcher of this.#watchers) watcher(aggregateId, sequenceNumber)
  }

  /** Reports each new snapshot until the returned function is called. `watcher` runs while an entry is applied, and must not throw. */
  watch(watcher: (aggregateId: string, sequenceNumber: number) => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** The ids of aggregates that have snapshots, in the order of their bytes, from the first one or from the one behind `after`. */
  async aggregates(after: string | undefined, limit: number): Promise<string[]> {
    const range = after === undefined ? { limit } : { gte: Buffer.from(`${after}\0`), limit }
    const items = await this.options.state.range(this.#presenceBucket(), range)
    return items.map(({ suffix }) => suffix.toString())
  }

  /** The snapshot with the highest sequence number of at most `to`. */
  async newest(aggregateId: string, to: number): Promise<StoredSnapshot | undefined> {
    if (this.stored === 0) return undefined
    const present = this.#known.get(aggregateId) ?? (await this.#loadPresence(aggregateId))
    if (!present) return undefined
    const [newest] = await this.range(aggregateId, { from: 0, to, limit: 1 })
    return newest
  }

  /** Newest first. */
  async range(aggregateId: string, range: SnapshotRange): Promise<StoredSnapshot[]> {
    if (this.stored === 0 || range.to < range.from) return []
    const bucket = aggregateBucket(SnapshotKey.snapshot, this.options.keySpace, aggregateId)
    const items = await this.options.state.range(bucket, {
      gte: encodeOrdered(range.from),
      lt: encodeOrdered(Math.min(range.to, Number.MAX_SAFE_INTEGER - 1) + 1),
      reverse: true,
      limit: range.limit
    })
    return items.map(item => ({ sequenceNumber: decodeOrdered(item.suffix), event: item.value }))
  }

  close(): void {
    this.options.budget.remove(this.#emptyKnown)
  }

  /** A point read that the store's bloom filter answers for the many aggregates without snapshots. */
  async #loadPresence(aggregateId: string): Promise<boolean> {
    const before = this.stored
    const value = await this.options.state.get(this.#presenceBucket(), Buffer.from(aggregateId, 'utf8'))
    if (before === this.stored) this.#remember(aggregateId, value !== undefined)
    return value !== undefined
  }

  #presenceBucket(): Buffer {
    return contextBucket(SnapshotKey.presence, this.options.keySpace)
  }

  #remember(aggregateId: string, present: boolean): void {
    this.#known.delete(aggregateId)
    this.#known.set(aggregateId, present)
    this.options.budget.update(this.#emptyKnown, this.#known.size)
    if (this.#known.size <= this.options.knownMax) return
    for (const oldest of this.#known.keys()) {
      this.#known.delete(oldest)
      return
    }
  }
}
