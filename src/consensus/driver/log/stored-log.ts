import type { LogStorage } from '../../../storage/index.js'
import {
  type Entry,
  type Index,
  type LogView,
  limitSize,
  type SnapshotMeta,
  type Term
} from '../../core/index.js'
import { EntryTail } from './entry-tail.js'
import type { CachedLog, LoadedChunk, LogCache } from './log-cache.js'
import { TrailingNoOps } from './trailing-no-ops.js'

export interface StoredLogOptions {
  readonly group: number
  readonly log: LogStorage
  readonly cache: LogCache
  readonly snapshot: (peer: number) => SnapshotMeta | undefined
  /** Called when a load has finished, even if the requested entries are no longer in the log. */
  readonly loaded: () => void
  readonly failed: (error: unknown) => void
}

/** Maximum number of tail entries copied per call. Most entries are small, so the byte limit alone would allow too many. */
const SLICE_ENTRIES_MAX = 4096

/**
 * The core's view of one group's log. The newest entries are in memory, and older ones are loaded from disk in chunks on demand. Entries
 * become visible as soon as they are passed to the writer.
 */
export class StoredLog implements LogView, CachedLog {
  readonly #tail: EntryTail
  readonly #emptySuffix = new TrailingNoOps()
  readonly #chunks: LoadedChunk[] = []
  readonly #loading = new Set<Index>()
  #last: Index
  /** Index up to which entries are both stored and applied. */
  #settled: Index = 0
  #isClosed = false

  constructor(private readonly options: StoredLogOptions) {
    this.#last = options.log.lastIndex(options.group)
    this.#tail = new EntryTail(this.#last + 1)
  }

  get bytes(): number {
    return this.#tail.bytes
  }

  get writtenBytes(): number {
    return this.#tail.writtenBytes
  }

  firstIndex(): Index {
    return Math.min(this.options.log.firstIndex(this.options.group), this.#emptySuffix.first)
  }

  lastIndex(): Index {
    return this.#last
  }

  term(index: Index): Term | undefined {
    if (index > this.#last) return undefined
    const entry = this.#tail.get(index)
    return entry?.term ?? this.options.log.term(this.options.group, index) ?? this.#emptySuffix.term(index)
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] | undefined {
    if (from >= this.#tail.first) {
      return limitSize(this.#tail.slice(from, Math.min(to, from + SLICE_ENTRIES_MAX)), bytesMax)
    }
    if (from >= this.#emptySuffix.first) return limitSize(this.#emptySuffix.slice(from, to), bytesMax)
    const chunk = this.#chunks.find(({ first, entries }) => first <= from && from < first + entries.length)
    if (chunk !== undefined) {
      return limitSize(chunk.entries.slice(from - chunk.first, to - chunk.first), bytesMax)
    }
    this.#load(from)
    return undefined
  }

  snapshot(peer: number): SnapshotMeta | undefined {
    return this.options.snapshot(peer)
  }

  /** Adds entries that are being passed to the writer, overwriting any existing ones from the first new index onward. */
  put(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    if (first.index <= this.#last) this.#dropChunksFrom(first.index)
    const before = this.#tail.bytes
    this.#tail.put(entries)
    this.#last = this.#tail.next - 1
    this.#emptySuffix.put(entries, this)
    this.options.cache.changed(this, this.#tail.bytes - before)
  }

  /** Discards all entries after a snapshot at `index` has replaced the log. */
  installed(index: Index): void {
    this.#dropChunksFrom(0)
    this.#emptySuffix.clear()
    const before = this.#tail.bytes
    this.#tail.reset(index + 1)
    this.#last = index
    this.options.cache.changed(this, -before)
  }

  /** Marks the entries up to `applied` as evictable. Those up to `evictThrough` are unlikely to be read again, and are evicted now. */
  settle(applied: Index, evictThrough: Index): void {
    this.#settled = applied
    const before = this.#tail.bytes
    this.#tail.dropThrough(Math.min(applied, evictThrough))
    const change = this.#tail.bytes - before
    if (change !== 0) this.options.cache.changed(this, change)
  }

  evict(): void {
    const before = this.#tail.bytes
    this.#tail.dropThrough(this.#settled)
    this.options.cache.changed(this, this.#tail.bytes - before)
  }

  /** Releases the entries and chunks that compaction has removed from the log, because nothing can ask for them again. */
  dropCompacted(): void {
    const firstStored = this.options.log.firstIndex(this.options.group)
    this.#dropChunks(({ first, entries }) => first + entries.length <= firstStored)
    this.settle(this.#settled, firstStored - 1)
  }

  forget(chunk: LoadedChunk): void {
    const at = this.#chunks.indexOf(chunk)
    if (at >= 0) this.#chunks.splice(at, 1)
  }

  close(): void {
    this.#isClosed = true
    this.options.cache.remove(this)
  }

  #load(from: Index): void {
    if (this.#loading.has(from)) return
    this.#loading.add(from)
    const range = { from, to: Math.min(this.#tail.first - 1, this.#last) }
    this.options.cache.load(this, this.options.group, range).then(
      chunk => this.#arrived(from, chunk),
      (error: unknown) => {
        this.#loading.delete(from)
        if (!this.#isClosed) this.options.failed(error)
      }
    )
  }

  /** Accepts a loaded chunk only if all its entries are still in the log, which may have been truncated or compacted during the load. */
  #arrived(from: Index, chunk: LoadedChunk): void {
    this.#loading.delete(from)
    const isCurrent =
      !this.#isClosed &&
      chunk.entries.length > 0 &&
      chunk.entries.every(({ index, term }) => this.term(index) === term)
    if (isCurrent) this.#chunks.push(chunk)
    else this.options.cache.dropChunk(chunk)
    if (!this.#isClosed) this.options.loaded()
  }

  #dropChunksFrom(index: Index): void {
    this.#dropChunks(({ first, entries }) => first + entries.length > index)
  }

  #dropChunks(isObsolete: (chunk: LoadedChunk) => boolean): void {
    for (const chunk of this.#chunks.filter(isObsolete)) {
      this.options.cache.dropChunk(chunk)
      this.forget(chunk)
    }
  }
}
