import { basename, dirname } from 'node:path'
import { BackgroundTask, reasonOf } from '../../../../kernel/index.js'
import {
  type BeforeReadHook,
  type EventSegments,
  EXTENT_BYTES,
  FRAME_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  type RecordLocation,
  type TransactionRecord
} from '../../../../storage/index.js'
import type { ContextOptions } from '../../../core/event-store-options.js'
import type { IndexFile } from '../../../core/feature.js'
import { appendSlicer, passCost, TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import { type Criteria, matchesCriteria, termCount } from '../../../core/tags/criteria.js'
import { MatchCache } from './match-cache.js'
import { Memtable } from './memtable.js'
import type { IndexTable } from './posting-list.js'
import { SharedTermFilter } from './shared-term-filter.js'
import { type SSTable, UnusableTableError } from './sstable.js'
import { SSTableFiles } from './sstable-files.js'
import { TableSearcher } from './table-searcher.js'

/** Maximum number of full memtables waiting to be flushed. At this limit, indexing of new events is postponed. */
const IMMUTABLE_MEMTABLES_MAX = 2
const TABLES_PER_COMPACTION = 8
/**
 * Fewer, larger tables mean fewer disk reads per search. This must stay below 4 GiB, because a `cacheKey` has room for only 2^20 blocks of
 * a file.
 */
const TABLE_BYTES_MAX = 3 * 1024 * 1024 * 1024
/** `rulesOut` cannot pause, so it gives up on criteria that would need more lookups than this. */
const QUICK_LOOKUPS_MAX = 512
const EVENTS_PER_STEP = 256
const BYTES_PER_STEP = 128 * 1024

interface IndexVersion {
  /** The number of applied transformations that this index reflects. */
  readonly version: number
  readonly onCaughtUp: () => void
}

/** The events of a transaction that remain to be indexed: the token of the first, and the offset of its frame in `frames`. */
interface UnindexedEvents {
  readonly frames: Buffer
  /** The file position of `frames`. */
  readonly position: number
  token: number
  offset: number
}

export interface TagIndexStats {
  readonly tables: number
  readonly tableBytes: number
  readonly memoryBytes: number
  /** Number of events that are not indexed yet. Searches must scan each of them. */
  readonly unindexedEvents: number
  /** Whether the index is catching up, flushing or compacting. */
  readonly isBusy: boolean
}

/**
 * The tag index: an LSM tree that maps each event name and tag to a posting list. Later tag changes are not indexed. New events go into a
 * memtable, full memtables are flushed to SSTables, and SSTables of the same level are compacted.
 *
 * The index covers a gapless prefix of the events. It may lag after a restart, a state transfer or corruption, and while the disk is full.
 * It then catches up in the background. Meanwhile, searches scan the unindexed events, so results never depend on the index's progress.
 */
export class TagIndex {
  /** The indexed names of events below this token may be stale (see `versioned-tag-index.ts`). */
  staleNamesBefore = 0
  /** Set while the rest of a large transaction is being indexed. It never rejects. */
  indexing: Promise<void> | undefined
  readonly tableSearcher: TableSearcher
  matchCache: MatchCache
  #tables: SSTable[] = []
  /** Full memtables waiting to be flushed, oldest first. */
  #immutable: Memtable[] = []
  #active: Memtable
  #obsolete: SSTable[] = []
  /** Tables of deleted events. They stay until a checkpoint records the deletion, or else a crash would force a rebuild of the index. */
  #pendingRemoval: SSTable[] = []
  /** The head at the last checkpoint. Only tables before this token are compacted, because later tables are deleted on restart. */
  #durableToken: number
  #isOpen = false
  #sharedFilter: SharedTermFilter
  /** The context's first token when the shared filter was created. */
  #sharedFilterToken: number
  readonly #files: SSTableFiles
  readonly #tasks: readonly BackgroundTask[]
  readonly #cancellation = { cancelled: false }
  readonly #catchUpSlicer: TimeSlicer

  constructor(
    private readonly options: ContextOptions,
    private readonly segments: EventSegments,
    private readonly indexVersion: IndexVersion
  ) {
    this.#catchUpSlicer = this.#createSlicer()
    this.#files = new SSTableFiles(options, segments, indexVersion.version)
    this.#sharedFilter = new SharedTermFilter(options)
    this.#sharedFilterToken = segments.firstToken
    this.tableSearcher = new TableSearcher(
      options,
      segments,
      () => this.#tables,
      () => this.#searchedUnfiltered()
    )
    this.matchCache = new MatchCache(options.cache)
    this.#active = new Memtable(segments.firstToken)
    this.#durableToken = segments.nextToken
    const steps = [
      () => this.#nextCatchUp(),
      () => this.#nextFlush(),
      () => this.#nextFiltering() ?? this.#nextCompaction()
    ]
    this.#tasks = steps.map(
      step => new BackgroundTask({ clock: options.clock, step, onError: error => this.#failed(error) })
    )
  }

  /** Opens the tables and starts indexing. Until then, the index is empty and uses no resources. */
  async open(): Promise<void> {
    this.#tables = await this.#files.openAll()
    this.#active = new Memtable(this.#tables.at(-1)?.nextToken ?? this.segments.firstToken)
    this.#isOpen = true
    this.#wake()
  }

  get version(): number {
    return this.indexVersion.version
  }

  get stats(): TagIndexStats {
    return {
      tables: this.#tables.length,
      tableBytes: bytesOf(this.#tables),
      memoryBytes:
        this.#immutable.reduce((sum, memtable) => sum + memtable.memoryBytes, this.#active.memoryBytes) +
        this.#tables.reduce((sum, { filter }) => sum + filter.bytes, 0),
      unindexedEvents: this.#unindexed,
      isBusy: this.indexing !== undefined || this.#tasks.some(task => task.isRunning)
    }
  }

  /** Returns the memtable or SSTable that covers this token, or undefined if the event is not indexed yet. */
  sourceOf(token: number): Memtable | SSTable | undefined {
    if (token >= this.#active.firstToken) return token < this.#active.nextToken ? this.#active : undefined
    const reaches = (source: IndexTable) => token < source.nextToken
    return this.#tables.find(reaches) ?? this.#immutable.find(reaches)
  }

  /**
   * Returns true if the memtables and the Bloom filters prove that no event at or after `from` matches. This decides most append conditions
   * without a search, including those that create an entity. If it returns false, a search is needed.
   */
  rulesOut(criteria: Criteria, from: number): boolean {
    const active = this.#active
    if (from < this.staleNamesBefore || this.#unindexed > 0) return false
    if (matchesCriteria(criteria, term => active.has(term, from))) return false
    if (from >= active.firstToken) return true
    const older = [...this.#tables, ...this.#immutable]
    // Only the tombstones know about deleted events.
    if (from < this.segments.firstToken || older.length * termCount(criteria) > QUICK_LOOKUPS_MAX)
      return false
    let ruledOutFrom = active.firstToken
    for (const source of older.reverse()) {
      if (source.nextToken < ruledOutFrom || matchesCriteria(criteria, term => source.mayContain(term))) break
      ruledOutFrom = source.firstToken
    }
    return ruledOutFrom <= from
  }

  eventsStored(record: TransactionRecord, at: RecordLocation): void {
    if (!this.#isOpen || record.firstToken !== this.#active.nextToken) return
    const slicer = appendSlicer(this.options.clock)
    const rest = {
      frames: record.events,
      token: record.firstToken,
      offset: 0,
      position: at.position + RECORD_HEADER_BYTES
    }
    if (this.#addSlice(rest, slicer)) this.indexing = this.#addRest(rest, slicer)
    if (this.#immutable.length > 0) this.#wake()
  }

  /** Flushes the memtable early if it has events before `token`. Once those are offloaded, only a SECONDARY could rebuild it after a restart. */
  flushBefore(token: number): void {
    const { firstToken, nextToken } = this.#active
    const isCurrent = this.#isOpen && this.#unindexed === 0
    if (isCurrent && Math.max(firstToken, this.segments.firstToken) < Math.min(token, nextToken))
      this.#rotate()
  }

  checkpointed(firstToken: number, nextToken: number): void {
    this.#durableToken = nextToken
    this.#obsolete.push(...this.#pendingRemoval.filter(table => table.nextToken <= firstToken))
    this.#pendingRemoval = this.#pendingRemoval.filter(table => table.nextToken > firstToken)
    this.#wake()
  }

  /** Drops the memtables and SSTables that cover only deleted events. */
  dropDeleted(): void {
    const { firstToken } = this.segments
    const isLive = ({ nextToken }: IndexTable) => nextToken > firstToken
    this.#pendingRemoval.push(...this.#tables.filter(table => !isLive(table)))
    this.#tables = this.#tables.filter(isLive)
    this.#immutable = this.#immutable.filter(isLive)
    if (!isLive(this.#active)) this.#active = new Memtable(firstToken)
    this.#wake()
  }

  /** Drops an unreadable table and all later tables, and reindexes their events. Does nothing if compaction has replaced the table. */
  discard({ table, message }: UnusableTableError): void {
    const at = this.#tables.indexOf(table)
    if (at < 0) return
    this.options.log.warn(
      { context: this.options.name, reason: message },
      'a tag index table is corrupt; searches will be slower until it is rebuilt from the event files'
    )
    this.#obsolete.push(...this.#tables.splice(at))
    this.#immutable = []
    this.#active = new Memtable(Math.max(table.firstToken, this.segments.firstToken))
    this.#wake()
  }

  /** See `FeatureState.indexFiles`. */
  filesBefore(token: number): IndexFile[] {
    return this.#tables
      .filter(({ nextToken }) => nextToken <= token)
      .map(({ path, fileBytes }) => ({
        name: `${basename(dirname(path))}/${basename(path)}`,
        bytes: fileBytes
      }))
  }

  /** Verifies the checksums of all tables, and rebuilds the corrupt ones. */
  async verify(throttle: BeforeReadHook): Promise<void> {
    for (const table of [...this.#tables]) {
      await table.verify(throttle).catch((error: unknown) => {
        if (!(error instanceof UnusableTableError)) throw error
        this.discard(error)
      })
    }
  }

  /** Reindexes the events from this token on. Resolves once their old tables are deleted. */
  discardFrom(token: number): Promise<void> {
    this.matchCache = new MatchCache(this.options.cache)
    const tables = [
      ...this.#pendingRemoval.splice(0),
      ...this.#tables.filter(table => table.nextToken > token)
    ]
    this.#tables = this.#tables.filter(table => table.nextToken <= token)
    this.#immutable = []
    this.#active = new Memtable(this.#tables.at(-1)?.nextToken ?? this.segments.firstToken)
    return this.#files.remove(tables).finally(() => this.#wake())
  }

  async close(): Promise<void> {
    this.#cancellation.cancelled = true
    await Promise.all([this.indexing, ...this.#tasks.map(task => task.stop())])
    this.#sharedFilter.close()
    const tables = [...this.#tables.splice(0), ...this.#obsolete.splice(0), ...this.#pendingRemoval.splice(0)]
    this.#active = new Memtable(this.segments.firstToken)
    for (const table of tables) await table.close()
  }

  get #unindexed(): number {
    return this.segments.nextToken - this.#active.nextToken
  }

  #createSlicer(): TimeSlicer {
    return new TimeSlicer(this.#cancellation, this.options.clock)
  }

  #wake(): void {
    if (this.#isOpen) for (const task of this.#tasks) task.wake()
  }

  /** Indexes further events of a transaction. Returns true if the time slice has ended first. */
  #addSlice(rest: UnindexedEvents, slicer: TimeSlicer): boolean {
    while (rest.token === this.#active.nextToken && rest.token < this.segments.nextToken) {
      if (slicer.isSpent) return true
      const { frames, offset } = rest
      if (offset === frames.length) break
      const start = offset + FRAME_HEADER_BYTES
      const end = start + frames.readUInt32BE(offset)
      if (!this.#add(frames, start, end, rest.position + offset, slicer)) break
      rest.token++
      rest.offset = end
    }
    return false
  }

  /** If this stops early, for example because the memtable has been discarded, the index catches up from the event files. */
  async #addRest(rest: UnindexedEvents, slicer: TimeSlicer): Promise<void> {
    try {
      do await slicer.yield()
      while (!this.#cancellation.cancelled && this.#addSlice(rest, slicer))
    } catch (error) {
      this.#failed(error)
    }
    this.indexing = undefined
    if (this.#unindexed === 0) this.indexVersion.onCaughtUp()
    this.#wake()
  }

  /** Indexes the event in `bytes[start, end)`, and charges `slicer` for it. Returns false if too many memtables are waiting to be flushed. */
  #add(bytes: Buffer, start: number, end: number, position: number, slicer: TimeSlicer): boolean {
    if (this.#immutable.length >= IMMUTABLE_MEMTABLES_MAX) return false
    const active = this.#active
    slicer.spend(passCost(active.add(bytes, start, end, position), end - start))
    if (Math.max(active.memoryBytes, active.eventBytes) >= (this.options.extentBytes ?? EXTENT_BYTES))
      this.#rotate()
    return true
  }

  #rotate(): void {
    this.#immutable.push(this.#active)
    this.#active = new Memtable(this.#active.nextToken)
  }

  #nextCatchUp(): Promise<void> | undefined {
    const isDue = this.#unindexed > 0 && this.indexing === undefined
    return isDue && this.#immutable.length < IMMUTABLE_MEMTABLES_MAX ? this.#catchUp() : undefined
  }

  /**
   * Indexes one batch, plus as many events as were appended during the last pause. The lag therefore shrinks even under heavy load. A large
   * transaction among them is indexed in slices.
   */
  async #catchUp(): Promise<void> {
    const goal = Math.max(0, this.#unindexed - EVENTS_PER_STEP)
    if (this.#catchUpSlicer.spend((this.#unindexed - goal) * WorkCost.event))
      await this.#catchUpSlicer.pause()
    const cursor = this.segments.cursor(this.#active.nextToken)
    const slicer = appendSlicer(this.options.clock, this.#cancellation)
    do {
      const positions: number[] = []
      const { firstToken, events } = await cursor.next(EVENTS_PER_STEP, BYTES_PER_STEP, positions)
      if (firstToken !== this.#active.nextToken) break
      if (!events.every((event, i) => this.#add(event, 0, event.length, positions[i]!, slicer))) break
      if (slicer.isSpent) await slicer.yield()
    } while (this.#unindexed > goal)
    if (this.#unindexed === 0) {
      // An idle context has no further checkpoint that would do this.
      this.flushBefore(this.segments.retention.offloaded.at(-1)?.nextToken ?? 0)
      this.indexVersion.onCaughtUp()
    }
    this.#wake()
  }

  /** Deletes obsolete tables before flushing, because a new table may have the same file name as an obsolete table. */
  #nextFlush(): Promise<void> | undefined {
    if (this.#obsolete.length > 0) return this.#files.remove(this.#obsolete.splice(0))
    return this.#immutable[0] && this.#flush(this.#immutable[0])
  }

  async #flush(memtable: Memtable): Promise<void> {
    const range = { firstToken: memtable.firstToken, nextToken: memtable.nextToken, level: 0 }
    const table = await this.#files.write(range, this.#createSlicer(), writer => writer.addMemtable(memtable))
    if (this.#immutable[0] !== memtable) return this.#files.remove([table])
    this.#immutable.shift()
    this.#tables.push(table)
    this.#wake()
  }

  #searchedUnfiltered(): void {
    this.#sharedFilter.recordSearch()
    if (this.#sharedFilter.isWanted) this.#wake()
  }

  /** A Bloom filter cannot forget terms, so it is replaced once most of its events have been deleted. No `add` may be running. */
  #renewSharedFilter(): void {
    const { firstToken, nextToken } = this.segments
    if (firstToken - this.#sharedFilterToken <= nextToken - firstToken) return
    this.#sharedFilter.close()
    this.#sharedFilter = new SharedTermFilter(this.options)
    this.#sharedFilterToken = firstToken
    for (const table of this.#tables) table.sharedFilter = undefined
  }

  #nextFiltering(): Promise<void> | undefined {
    this.#renewSharedFilter()
    const table = this.#sharedFilter.isWanted ? this.#tables.find(({ hasFilter }) => !hasFilter) : undefined
    return table && this.#sharedFilter.add(table, this.#createSlicer())
  }

  #nextCompaction(): Promise<void> | undefined {
    const durable = this.#tables.filter(table => table.nextToken <= this.#durableToken)
    for (let at = 0; at + TABLES_PER_COMPACTION <= durable.length; at++) {
      const tables = durable.slice(at, at + TABLES_PER_COMPACTION)
      const isOneLevel = tables.every(table => table.level === durable[at]!.level)
      if (isOneLevel && bytesOf(tables) <= TABLE_BYTES_MAX) return this.#compact(tables)
    }
    return undefined
  }

  async #compact(tables: readonly SSTable[]): Promise<void> {
    const { fs, directory, freeBytesMin } = this.options
    if ((await fs.freeBytes(directory)) - bytesOf(tables) < freeBytesMin)
      throw new Error(
        `compacting the tag index needs ${bytesOf(tables)} bytes on the disk that holds ${directory}; free up disk space`
      )
    const first = tables[0]!
    const last = tables.at(-1)!
    const range = { firstToken: first.firstToken, nextToken: last.nextToken, level: first.level + 1 }
    const merged = await this.#files.write(range, this.#createSlicer(), writer => writer.addMerged(tables))
    if (!this.#tables.includes(first) || !this.#tables.includes(last)) return this.#files.remove([merged])
    await this.#files.remove(this.#tables.splice(this.#tables.indexOf(first), tables.length, merged))
  }

  #failed(error: unknown): void {
    if (error instanceof UnusableTableError && this.#tables.includes(error.table)) this.discard(error)
    else
      this.options.log.warn(
        { context: this.options.name, reason: reasonOf(error) },
        'failed to update the tag index; searches will slow down until a retry succeeds'
      )
  }
}

function bytesOf(tables: readonly SSTable[]): number {
  return tables.reduce((sum, table) => sum + table.bytes, 0)
}
