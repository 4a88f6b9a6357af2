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
  /** An open iteration keeps the data that it sees on disk, so iterations that are never closed would fill the disk. */
  readonly iterationsMax: number
}

/**
 * An engine from open to close. Counts running calls, because closing an engine during a call may crash the process. Verifies the values
 * that the engine returns, and turns its errors into clear messages.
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

  /** Batches that are being filled or written. */
  get openBatches(): number {
    return this.#openBatches
  }

  /** Waits until all iterations are closed; false on timeout. The caller must not open new ones meanwhile. */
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

  /** The batch must be written or discarded, once. */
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

  /** Also allowed after `end` was called, because `end` closes the iterations that are still open. */
  closeIterator(iteration: StoreIteration, iterator: EngineIterator): Promise<void> {
    this.#iterations.delete(iteration)
    if (this.#iterations.size === 0) this.#whenDrained?.()
    return this.#count(() => iterator.close())
  }

  /** Refuses further calls with `reason`, waits for running ones, and closes the iterations and the engine. */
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
      `the value of key ${key.subarray(0, 64).toString('hex')} does not fit its checksum`
    )
  }

  #assertRoomForIteration(): void {
    const { iterationsMax, directory } = this.options
    if (this.#iterations.size < iterationsMax) return
    throw new Error(
      `The state store in ${directory} has ${iterationsMax} iterations open, which is the limit: read each iteration to its end, or leave its loop`
    )
  }
}
