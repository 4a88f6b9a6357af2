import type { KeyRange, KeyValueStoreInfo } from '../../src/storage/index.js'
import type { Engine, EngineBatch, EngineIterator, Entry } from './engine.js'
import { corruptStoreError, translateEngineError } from './engine-errors.js'
import { stripChecksum } from './value-checksum.js'

export interface EngineInfo extends KeyValueStoreInfo {
  /** Whether the engine is LevelDB although the operator has not asked for it. */
  readonly isFallback?: boolean
}

export interface OpenedEngine {
  readonly engine: Engine
  readonly info: EngineInfo
}

export interface EngineSessionOptions extends OpenedEngine {
  readonly directory: string
  /** Maximum number of open iterators. Each one pins a snapshot on disk, so leaked iterators would eventually fill the disk. */
  readonly iteratorsMax: number
}

/** Many loops need only a few entries, so the first page is small. */
const FIRST_PAGE_ENTRIES = 16
const PAGE_ENTRIES_MAX = 512

const END: IteratorResult<Entry> = { done: true, value: undefined }

/**
 * Wraps an engine for as long as it is open. Tracks in-flight calls, because closing an engine during a call can crash the process. Also
 * verifies the checksums of returned values and translates engine errors.
 */
export class EngineSession {
  readonly #iterators = new Set<StoreIterator>()
  #openBatches = 0
  #callsInFlight = 0
  #whenDrained: (() => void) | undefined
  #whenIdle: (() => void) | undefined
  #closeReason: Error | undefined

  constructor(private readonly options: EngineSessionOptions) {}

  get info(): EngineInfo {
    return this.options.info
  }

  get openIterators(): number {
    return this.#iterators.size
  }

  /** Number of batches that are being built or written. */
  get openBatches(): number {
    return this.#openBatches
  }

  /** Waits until all iterators are closed. Resolves to false on timeout. The caller must not open new iterators in the meantime. */
  drain(timeoutMs: number): Promise<boolean> {
    if (this.#iterators.size === 0) return Promise.resolve(true)
    return new Promise(resolve => {
      const timer = setTimeout(resolve, timeoutMs, false)
      this.#whenDrained = () => {
        clearTimeout(timer)
        resolve(true)
      }
    })
  }

  /** Throws if the session has been closed. */
  assertUsable(): void {
    if (this.#closeReason !== undefined) throw this.#closeReason
  }

  async call<T>(operation: (engine: Engine) => Promise<T>): Promise<T> {
    this.assertUsable()
    return this.#track(() => operation(this.options.engine))
  }

  async getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    const stored = await this.call(engine => engine.getMany(keys))
    return stored.map((value, i) => (value === undefined ? undefined : this.#verify(keys[i]!, value)))
  }

  /** Creates a batch, which must be written or discarded exactly once. */
  batch(): EngineBatch {
    this.assertUsable()
    const batch = this.options.engine.batch()
    this.#openBatches++
    return {
      put: (key, value) => batch.put(key, value),
      delete: key => batch.delete(key),
      write: sync => this.call(() => batch.write(sync)).finally(() => this.#openBatches--),
      discard: () => {
        this.#openBatches--
        if (this.#closeReason === undefined) batch.discard()
      }
    }
  }

  iterate(range: KeyRange): StoreIterator {
    this.assertUsable()
    this.#checkIteratorLimit()
    const iteration = new StoreIterator(this, this.options.engine.iterator(range))
    this.#iterators.add(iteration)
    return iteration
  }

  async readPage(iterator: EngineIterator, entriesMax: number): Promise<readonly Entry[]> {
    const page = await this.call(() => iterator.next(entriesMax))
    return page.map(([key, stored]) => [key, this.#verify(key, stored)])
  }

  /** Closes an iterator. Unlike other calls, this one is allowed while the session is closing, because `close` itself needs it. */
  closeIterator(iteration: StoreIterator, iterator: EngineIterator): Promise<void> {
    this.#iterators.delete(iteration)
    if (this.#iterators.size === 0) this.#whenDrained?.()
    return this.#track(() => iterator.close())
  }

  /** Rejects further calls with `reason`, waits for in-flight calls, and closes the iterators and the engine. */
  async close(reason: Error): Promise<void> {
    this.#closeReason = reason
    await this.#idle()
    for (const iteration of [...this.#iterators]) await iteration.close()
    await this.#idle()
    await this.#track(() => this.options.engine.close())
  }

  async #track<T>(operation: () => Promise<T>): Promise<T> {
    this.#callsInFlight++
    try {
      return await operation()
    } catch (error) {
      throw translateEngineError(error, this.options.directory)
    } finally {
      if (--this.#callsInFlight === 0) this.#whenIdle?.()
    }
  }

  #idle(): Promise<void> {
    if (this.#callsInFlight === 0) return Promise.resolve()
    return new Promise(resolve => {
      this.#whenIdle = resolve
    })
  }

  #verify(key: Buffer, stored: Buffer): Buffer {
    const value = stripChecksum(key, stored)
    if (value !== undefined) return value
    throw corruptStoreError(
      this.options.directory,
      `the value of key ${key.subarray(0, 64).toString('hex')} does not match its checksum`
    )
  }

  #checkIteratorLimit(): void {
    const { iteratorsMax, directory } = this.options
    if (this.#iterators.size < iteratorsMax) return
    throw new Error(
      `The state store in ${directory} has reached its limit of ${iteratorsMax} open iterators: read each iterator to the end, or break out of its loop`
    )
  }
}

/** Reads an engine iterator page by page. Closes it when it is exhausted, when it fails, and when the loop exits early. */
class StoreIterator implements AsyncIterableIterator<Entry> {
  #page: readonly Entry[] = []
  #position = 0
  #pageEntries = FIRST_PAGE_ENTRIES
  #closed: Promise<void> | undefined

  constructor(
    private readonly session: EngineSession,
    private readonly iterator: EngineIterator
  ) {}

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<Entry>> {
    this.session.assertUsable()
    if (this.#position === this.#page.length && !(await this.#readNextPage())) return this.return()
    return { done: false, value: this.#page[this.#position++]! }
  }

  async return(): Promise<IteratorResult<Entry>> {
    await this.close()
    return END
  }

  close(): Promise<void> {
    if (this.#closed === undefined) {
      this.#page = []
      this.#position = 0
      this.#closed = this.session.closeIterator(this, this.iterator)
    }
    return this.#closed
  }

  async #readNextPage(): Promise<boolean> {
    if (this.#closed !== undefined) return false
    try {
      this.#page = await this.session.readPage(this.iterator, this.#pageEntries)
    } catch (error) {
      await this.close()
      throw error
    }
    this.#pageEntries = PAGE_ENTRIES_MAX
    this.#position = 0
    return this.#page.length > 0
  }
}
