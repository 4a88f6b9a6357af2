import { readdirSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep, setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { Mutex, systemClock, TimeSlice } from '../../../src/kernel/index.js'
import type { KeyRange } from '../../../src/storage/index.js'
import {
  type Engine,
  type EngineBatch,
  type EngineIterator,
  type Entry,
  ITERATOR_PAGE_BYTES
} from '../engine.js'
import {
  type HarperfastDatabase,
  type HarperfastLibrary,
  openDatabase,
  SHORT_KEY_BYTES_MAX
} from './harperfast-database.js'

/** A put, or a delete if there is no value. */
type Change = readonly [key: Buffer, value?: Buffer]

/** Transactions are built on the event loop. */
const SLICE_MS_MAX = 2

/** The library allows a process to open the same database twice. The other engines reject that, so this adapter does too. */
const openLocations = new Set<string>()
const halfClosedLocations = new Set<string>()

/** After a disk-full error, RocksDB polls for free space every 5 s. Until it finds some, it cannot flush, so closing fails. */
const CLOSE_ATTEMPTS_MAX = 100
const CLOSE_RETRY_MS = 100
/** An open iterator keeps obsolete files from being deleted. Most iterators are closed within milliseconds. */
const DELETION_POLLS_MAX = 50
const DELETION_POLL_MS = 100

/**
 * Adapter for `@harperfast/rocksdb-js`. Commits, fsyncs and point reads from disk run in other threads. Iterators run on the event loop,
 * one page at a time.
 */
export class HarperfastEngine implements Engine {
  readonly #location: string
  /** The library runs one compaction at a time, and each that waits would occupy a thread of the pool that the journal needs. */
  readonly #compactions = new Mutex()
  #database!: HarperfastDatabase

  constructor(
    private readonly library: HarperfastLibrary,
    location: string
  ) {
    this.#location = realpathSync(location)
  }

  /** Creates the database if it is missing. That is safe because `readMarker` has already rejected a store that lost its files. */
  async open(): Promise<void> {
    if (halfClosedLocations.has(this.#location)) await this.#finishClose()
    if (openLocations.has(this.#location))
      throw Object.assign(new Error(`${this.#location} is already open`), { code: 'LEVEL_LOCKED' })
    if (hasWriteAheadLog(this.#location)) await this.#deleteWriteAheadLog()
    this.#database = openDatabase(this.library, this.#location)
    openLocations.add(this.#location)
  }

  /** Closing flushes the memtable, which fails on a full disk. The database then stays open, and the next `open` closes it first. */
  async close(): Promise<void> {
    openLocations.delete(this.#location)
    halfClosedLocations.add(this.#location)
    this.#database.close()
    halfClosedLocations.delete(this.#location)
  }

  /** The library can read long keys only one at a time. */
  async getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    if (keys.every(key => key.length <= SHORT_KEY_BYTES_MAX)) return this.#database.getManyBinary(keys)
    const values: (Buffer | undefined)[] = []
    for (const key of keys) values.push(...(await this.#database.getManyBinary([key])))
    return values
  }

  /** Defers the transaction until `write`, where calls are serialized. Two concurrent transactions on the same key would conflict. */
  batch(): EngineBatch {
    const changes: Change[] = []
    return {
      put: (key, value) => void changes.push([Buffer.from(key), value]),
      delete: key => void changes.push([Buffer.from(key)]),
      write: async sync => {
        await this.#commit(changes)
        if (sync) await this.#database.syncWal()
      },
      discard: () => void changes.splice(0)
    }
  }

  iterator({ gte, lt, reverse = false, limit }: KeyRange): EngineIterator {
    const [start, end] = reverse ? [lt, lowerBound(gte)] : [lowerBound(gte), lt]
    // In both directions, `exclusiveStart` refers to the lower bound and `inclusiveEnd` to the upper bound.
    const range = { start, end, reverse, limit, exclusiveStart: false, inclusiveEnd: false }
    const entries = this.#database.getRange(range)[Symbol.iterator]()
    let isFirstPage = true
    let isDone = false
    return {
      next: async entriesMax => {
        if (!isFirstPage && !isDone) await yieldToEventLoop()
        isFirstPage = false
        const page: Entry[] = []
        for (let bytes = 0; !isDone && page.length < entriesMax && bytes < ITERATOR_PAGE_BYTES;) {
          const { done, value: entry } = entries.next()
          isDone = done === true
          if (done) break
          page.push([entry.key, entry.value])
          bytes += entry.key.length + entry.value.length
        }
        return page
      },
      close: async () => void entries.return?.()
    }
  }

  /** The library estimates only key counts, so this prorates the total size by the number of keys in the range. */
  async approximateSize({ gte, lt }: KeyRange): Promise<number> {
    const { count } = this.#database.estimateCount({ start: lowerBound(gte), end: lt })
    const keys = this.#database.getDBIntProperty('rocksdb.estimate-num-keys') ?? 0
    const bytes = this.#database.getDBIntProperty('rocksdb.estimate-live-data-size') ?? 0
    return Math.round((bytes * count) / Math.max(keys, count, 1))
  }

  /** Without `bottommost`, two tables that meet in one key are only moved, and the older one keeps its overwritten value. */
  compact({ gte, lt }: KeyRange): Promise<void> {
    const range = { start: lowerBound(gte), end: lt, bottommost: true }
    return this.#compactions.run(() => this.#database.compact(range))
  }

  /**
   * Values of 2 KiB or more are stored in blob files. Such a file is deleted only once every table that refers to it has been rewritten
   * with `bottommost`, and there is no way to find those tables.
   */
  eraseValueTraces(freeBytes: number): Promise<void> {
    return this.#compactions.run(async () => {
      if (this.#database.getDBIntProperty('rocksdb.live-blob-file-garbage-size') === 0) return
      const bytes = this.#database.getDBIntProperty('rocksdb.estimate-live-data-size') ?? 0
      if (bytes > freeBytes)
        throw new Error(
          `rewriting it needs ${Math.ceil((bytes - freeBytes) / 1e6)} MB more of free disk space`
        )
      const blobFiles = () => readdirSync(this.#location).filter(name => name.endsWith('.blob'))
      const oldFiles = new Set(blobFiles())
      await this.#database.compact({ bottommost: true })
      for (let polls = 0; blobFiles().some(name => oldFiles.has(name)); polls++) {
        if (polls === DELETION_POLLS_MAX) throw new Error('files with erased values are still in use')
        await sleep(DELETION_POLL_MS)
      }
    })
  }

  /**
   * A transactional RocksDB keeps the log from which it has recovered, with values that may be erased later, until it has flushed another
   * write and is then closed. So this writes a key's own value again, and closes the database.
   */
  async #deleteWriteAheadLog(): Promise<void> {
    this.#database = openDatabase(this.library, this.#location)
    try {
      const key = Buffer.of(0)
      const [value] = await this.getMany([key])
      await this.#commit([value === undefined ? [key] : [key, value]])
    } finally {
      await this.close()
    }
  }

  /** `shutdown` is the only way to retry a close. It closes every database in the process, but a node has only one database. */
  async #finishClose(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        this.library.shutdown()
        halfClosedLocations.clear()
        return
      } catch (error) {
        if (attempt === CLOSE_ATTEMPTS_MAX) throw error
        await sleep(CLOSE_RETRY_MS)
      }
    }
  }

  /**
   * Empties `changes` while building the transaction, so that a large batch is not held in memory twice. A failed transaction cannot be
   * aborted. It is released when the database is closed, which always happens before the next write.
   */
  async #commit(changes: Change[]): Promise<void> {
    const transaction = new this.library.Transaction(this.#database.store, { disableSnapshot: true })
    changes.reverse()
    const slice = new TimeSlice(systemClock, SLICE_MS_MAX)
    while (changes.length > 0) {
      if (slice.isOver) await slice.next()
      const [key, value] = changes.pop()!
      if (value === undefined) transaction.removeSync(key)
      else transaction.putSync(key, value)
    }
    await transaction.commit()
  }
}

/** Returns whether a database has a log with content, as it does after a crash. */
function hasWriteAheadLog(location: string): boolean {
  return readdirSync(location).some(
    name => /^\d+\.log$/.test(name) && statSync(join(location, name)).size > 0
  )
}

/** The library rejects an empty bound. No key is empty, so the smallest non-empty key selects the same range. */
function lowerBound(gte: Buffer): Buffer {
  return gte.length === 0 ? Buffer.of(0) : gte
}
