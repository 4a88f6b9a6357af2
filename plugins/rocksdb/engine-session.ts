import type { KeyRange, KeyValueStoreInfo } from '../../src/storage/index.js'
import type { Engine, EngineBatch, EngineIterator, Entry } from './engine.js'
import { damagedStore, engineError } from './engine-errors.js'
import { StoreIteration } from './store-iteration.js'
import { openValue } from './value-seal.js'

export interface OpenedEngine {
  readonly engine: Engine
  readonly info: KeyValueStoreInfo
}

export interface EngineSessionOptions extends OpenedEngine {
  readonly directory: string
  /** Maximum number of open iterators. Each one pins a snapshot on disk, so leaked iterators would eventually fill the disk. */
  readonly iterationsMax: number
}

/**
 * Wraps an engine from open to close. Tracks in-flight calls, because closing an engine during a call can crash the process. Also verifies
 * the checksums of returned values and translates engine errors.
 */
export class EngineSession {
  readonly #iterations = new Set<StoreIteration>()
  #openBatches = 0
  #callsUnderWay = 0
  #whenDrained: (() => void) | undefined
  #whenIdle: (() => void) | undefined
  #ended: Error | undefined

  constructor(private readonly options: EngineSessionOptions) {}

  get info(): KeyValueStoreInfo {
    return this.options.info
  }

  get openIterations(): number {
    return this.#iterations.size
  }

  /** Number of batches that are being built or written. */
  get openBatches(): number {
    return this.#openBatches
  }

  /** Waits until all iterators are closed. Resolves to false on timeout. The caller must not open new iterators in the meantime. */
  drain(timeoutMs: number): Promise<boolean> {
    if (this.#iterations.size === 0) return Promise.resolve(true)
    return new Promise(resolve => {
      const timer = setTimeout(resolve, timeoutMs, false)
      this.#whenDrained = () => {
        clearTimeout(timer)
        resolve(true)
      }
    })
  }

  assertUsable(): void {
    if (this.#ended !== undefined) throw this.#ended
  }

  async call<T>(operation: (engine: Engine) => Promise<T>): Promise<T> {
    this.assertUsable()
    return this.#count(() => operation(this.options.engine))
  }

  async getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    const sealed = await this.call(engine => engine.getMany(keys))
    return sealed.map((value, i) => (value === undefined ? undefined : this.#verified(keys[i]!, value)))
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
        if (this.#ended === undefined) batch.discard()
      }
    }
  }

  iterate(range: KeyRange): StoreIteration {
    this.assertUsable()
    this.#assertRoomForIteration()
    const iteration = new StoreIteration(this, this.options.engine.iterator(range))
    this.#iterations.add(iteration)
    return iteration
  }

  async readPage(iterator: EngineIterator, entriesMax: number): Promise<readonly Entry[]> {
    const page = await this.call(() => iterator.next(entriesMax))
    return page.map(([key, sealed]) => [key, this.#verified(key, sealed)])
  }

  /** Closes an iterator. Allowed even while the session is closing, because `close` uses it for the iterators that are still open. */
  closeIterator(iteration: StoreIteration, iterator: EngineIterator): Promise<void> {
    this.#iterations.delete(iteration)
    if (this.#iterations.size === 0) this.#whenDrained?.()
    return this.#count(() => iterator.close())
  }

  /** Rejects further calls with `reason`, waits for in-flight calls, and closes the iterators and the engine. */
  async end(reason: Error): Promise<void> {
    this.#ended = reason
    await this.#idle()
    for (const iteration of [...this.#iterations]) await iteration.close()
    await this.#idle()
    await this.#count(() => this.options.engine.close())
  }

  async #count<T>(operation: () => Promise<T>): Promise<T> {
    this.#callsUnderWay++
    try {
      return await operation()
    } catch (error) {
      throw engineError(error, this.options.directory)
    } finally {
      if (--this.#callsUnderWay === 0) this.#whenIdle?.()
    }
  }

  #idle(): Promise<void> {
    if (this.#callsUnderWay === 0) return Promise.resolve()
    return new Promise(resolve => {
      this.#whenIdle = resolve
    })
  }

  #verified(key: Buffer, sealed: Buffer): Buffer {
    const value = openValue(key, sealed)
    if (value !== undefined) return value
    throw damagedStore(
      this.options.directory,
      `the value of key ${key.subarray(0, 64).toString('hex')} does not match its checksum`
    )
  }

  #assertRoomForIteration(): void {
    const { iterationsMax, directory } = this.options
    if (this.#iterations.size < iterationsMax) return
    throw new Error(
      `The state store in ${directory} has reached its limit of ${iterationsMax} open iterators: read each iterator to the end, or break out of its loop`
    )
  }
}
