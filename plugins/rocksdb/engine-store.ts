import { setTimeout as sleep } from 'node:timers/promises'
import { type Logger, SingleFlight } from '../../src/kernel/index.js'
import {
  checkKey,
  isEmptyRange,
  type KeyRange,
  type KeyValueBatch,
  type KeyValueStore,
  StorageCorruptionError,
  StorageFullError,
  StoreClosedError
} from '../../src/storage/index.js'
import { DeferredBatch, deferredIterator } from './deferred-calls.js'
import type { Engine, EngineBatch, Entry } from './engine.js'
import { type EngineInfo, EngineSession, type OpenedEngine } from './engine-session.js'
import { BATCH_BYTES_MAX, StoreBatch } from './store-batch.js'
import { WriteQueue } from './write-queue.js'

export interface EngineStoreOptions {
  readonly directory: string
  /** Opens an engine. Called at startup, when recovering from a full disk, and by `eraseKeyTraces`. */
  readonly openEngine: () => Promise<OpenedEngine>
  readonly log: Logger
  /** Returns the free space on the directory's disk. */
  readonly freeBytes: () => Promise<number>
  readonly batchBytesMax?: number
  readonly iteratorsMax?: number
  readonly waitingWritesMax?: number
  /** Minimum interval between attempts to reopen the engine. */
  readonly reopenIntervalMs?: number
  /** Maximum time for which `eraseKeyTraces` delays new calls while it waits for open iterators to close. */
  readonly drainMs?: number
}

const ITERATORS_MAX = 1000
const WAITING_WRITES_MAX = 256
const REOPEN_INTERVAL_MS = 1000
const REOPEN_ATTEMPTS_MAX = 10
const DRAIN_MS = 50
const KEYS_PER_READ = 1000
/** Free space required to reopen an engine. On opening, an engine flushes its write-ahead log to a table file. */
const REOPEN_FREE_BYTES = 64 * 1024 * 1024

const NOT_OPEN: EngineInfo = { engine: 'not open', persistent: true }

/**
 * A KeyValueStore on top of any `Engine`. After a write has failed on a full disk, the engine must be reopened before the next write. The
 * first call to `batch` after space has been freed triggers the reopening. Reads keep working in the meantime.
 */
export class EngineStore implements KeyValueStore {
  readonly stats = { failedWrites: 0, reopenings: 0 }
  readonly #writes: WriteQueue
  readonly #closedError: StoreClosedError
  #session: EngineSession | undefined
  #opening: Promise<void> | undefined
  readonly #closing = new SingleFlight()
  readonly #recovery = new SingleFlight()
  /** Set while the engine is being drained, closed and reopened. */
  #reopening: Promise<unknown> | undefined
  #nextRecoveryMs = 0
  /** Number of running compactions. The engine is not reopened during one, because all other calls would block until it finished. */
  #compactions = 0

  constructor(private readonly options: EngineStoreOptions) {
    this.#writes = new WriteQueue(options.waitingWritesMax ?? WAITING_WRITES_MAX)
    this.#closedError = new StoreClosedError(`The state store in ${options.directory} is not open`)
  }

  get info(): EngineInfo {
    return this.#session?.info ?? NOT_OPEN
  }

  get openIterators(): number {
    return this.#session?.openIterators ?? 0
  }

  /** The reason why the store is rejecting writes, or undefined if it accepts them. */
  get writeFailure(): string | undefined {
    return this.#writes.failure?.message
  }

  async open(): Promise<void> {
    await this.#closing.current
    this.#opening ??= this.#openSession().catch(error => {
      this.#opening = undefined
      throw error
    })
    await this.#opening
  }

  close(): Promise<void> {
    return this.#closing.run(() => this.#close())
  }

  async get(key: Buffer): Promise<Buffer | undefined> {
    checkKey(key)
    const session = this.#currentSession() ?? (await this.#awaitSession())
    return (await session.getMany([key]))[0]
  }

  async getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    for (const key of keys) checkKey(key)
    this.#assertOpen()
    const values: (Buffer | undefined)[] = []
    for (let at = 0; at < keys.length; at += KEYS_PER_READ) {
      const session = this.#currentSession() ?? (await this.#awaitSession())
      for (const value of await session.getMany(keys.slice(at, at + KEYS_PER_READ))) values.push(value)
    }
    return values
  }

  batch(): KeyValueBatch {
    this.#assertOpen()
    const { failure } = this.#writes
    if (failure !== undefined) {
      this.#recover()
      throw failure
    }
    const bytesMax = this.options.batchBytesMax ?? BATCH_BYTES_MAX
    const session = this.#session
    if (session !== undefined && this.#reopening === undefined) {
      const batch = session.batch()
      return new StoreBatch(batch, sync => this.#write(session, batch, sync), bytesMax)
    }
    const deferred = new DeferredBatch()
    const write = async (sync: boolean) => {
      const next = await this.#awaitSession()
      await this.#write(next, deferred.replay(next.batch()), sync)
    }
    return new StoreBatch(deferred, write, bytesMax)
  }

  iterate(range: KeyRange): AsyncIterable<Entry> {
    this.#assertOpen()
    if (isEmptyRange(range)) return noEntries()
    if (this.#session !== undefined && this.#reopening === undefined) return this.#session.iterate(range)
    // The iterator does not see later batches: they await the same promise, so they run only after it has been created.
    return deferredIterator(this.#awaitSession().then(session => session.iterate(range)))
  }

  async approximateSize(range: KeyRange): Promise<number> {
    const session = this.#currentSession() ?? (await this.#awaitSession())
    return isEmptyRange(range) ? 0 : session.call(engine => engine.approximateSize(range))
  }

  async compact(range: KeyRange): Promise<void> {
    await this.#compactWith(engine => (isEmptyRange(range) ? undefined : engine.compact(range)))
  }

  async eraseValueTraces(): Promise<void> {
    const freeBytes = await this.options.freeBytes()
    await this.#compactWith(engine => engine.eraseValueTraces?.(freeBytes - REOPEN_FREE_BYTES))
  }

  async #compactWith(compaction: (engine: Engine) => Promise<void> | undefined): Promise<void> {
    const session = this.#currentSession() ?? (await this.#awaitSession())
    this.#compactions++
    await session.call(async engine => compaction(engine)).finally(() => this.#compactions--)
  }

  /** Reopens the engine, because an engine writes a fresh `MANIFEST` file only when it opens. */
  async eraseKeyTraces(): Promise<boolean> {
    this.#assertOpen()
    if ((await this.options.freeBytes()) < REOPEN_FREE_BYTES) return false
    const session = this.#currentSession()
    if (session === undefined || session.openBatches > 0 || this.#compactions > 0) return false
    if (this.#reopening !== undefined || this.#writes.failure !== undefined) return false
    return this.#whileReopening(async () => {
      if (!(await session.drain(this.options.drainMs ?? DRAIN_MS)) || this.#compactions > 0) return false
      this.#session = undefined
      // If the engine fails to open, the store behaves as it does after a failed write.
      await this.#writes.run(() => session.close(this.#closedError).then(() => this.#openWithRetries()))
      this.stats.reopenings++
      return true
    })
  }

  #whileReopening<T>(work: () => Promise<T>): Promise<T> {
    const result = work().finally(() => {
      this.#reopening = undefined
    })
    this.#reopening = result
    return result
  }

  async #openSession(): Promise<void> {
    const { directory, iteratorsMax = ITERATORS_MAX } = this.options
    const opened = await this.options.openEngine()
    this.#session = new EngineSession({ ...opened, directory, iteratorsMax })
  }

  /** Retries transient errors, such as EMFILE, which would otherwise leave a healthy store closed. `#recover` handles a full disk. */
  async #openWithRetries(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#openSession()
      } catch (error) {
        const isFinal = error instanceof StorageFullError || error instanceof StorageCorruptionError
        if (isFinal || attempt === REOPEN_ATTEMPTS_MAX || this.#closing.current !== undefined) throw error
        await sleep(this.options.reopenIntervalMs ?? REOPEN_INTERVAL_MS)
      }
    }
  }

  async #close(): Promise<void> {
    await Promise.allSettled([
      this.#opening,
      this.#recovery.current,
      this.#reopening,
      this.#writes.whenIdle()
    ])
    const session = this.#session
    const hasFailed = this.#writes.failure !== undefined
    this.#opening = undefined
    this.#session = undefined
    this.#writes.clearFailure()
    try {
      await session?.close(this.#closedError)
    } catch (error) {
      // After a failed write, closing may fail too. The write failure has already been reported.
      if (!hasFailed) throw error
    }
  }

  async #write(session: EngineSession, batch: EngineBatch, sync: boolean): Promise<void> {
    session.assertUsable()
    let isStarted = false
    try {
      await this.#writes.run(() => {
        isStarted = true
        return batch.write(sync)
      })
    } catch (error) {
      if (isStarted) this.stats.failedWrites++
      else batch.discard()
      throw error
    }
  }

  /** Starts recovery in the background. The current call still fails with a disk-full error, and the caller retries later as usual. */
  #recover(): void {
    if (this.#recovery.current !== undefined || performance.now() < this.#nextRecoveryMs) return
    this.#nextRecoveryMs = performance.now() + (this.options.reopenIntervalMs ?? REOPEN_INTERVAL_MS)
    void this.#recovery.run(() =>
      this.#reopenIfSpaceAvailable().catch(error => {
        const { directory } = this.options
        this.options.log.warn({ directory, error }, 'failed to reopen the state store')
      })
    )
  }

  /** Recovers only from a full disk. After any other failure, the store's owner terminates the process. */
  async #reopenIfSpaceAvailable(): Promise<void> {
    if (!(this.#writes.failure instanceof StorageFullError)) return
    if ((await this.options.freeBytes()) < REOPEN_FREE_BYTES) return
    const session = this.#session
    this.#session = undefined
    await this.#whileReopening(() => this.#reopen(session))
  }

  async #reopen(session: EngineSession | undefined): Promise<void> {
    const { directory, log } = this.options
    const message = `The state store in ${directory} was reopened after its disk was full: retry with a new batch or iterator`
    await Promise.allSettled([session?.close(new StorageFullError(message))])
    await this.#openSession()
    this.#writes.clearFailure()
    this.stats.reopenings++
    log.info({ directory }, 'state store is accepting writes again after running out of disk space')
  }

  /** Must stay synchronous. Otherwise, `close` could miss an earlier call that was not yet counted as in flight. */
  #currentSession(): EngineSession | undefined {
    this.#assertOpen()
    return this.#session
  }

  async #awaitSession(): Promise<EngineSession> {
    await this.#reopening
    this.#assertOpen()
    if (this.#session !== undefined) return this.#session
    this.#recover()
    throw this.#writes.failure ?? this.#closedError
  }

  #assertOpen(): void {
    if (this.#opening === undefined || this.#closing.current !== undefined) throw this.#closedError
    if ((this.#session ?? this.#reopening ?? this.#writes.failure) === undefined) throw this.#closedError
  }
}

async function* noEntries(): AsyncGenerator<Entry> {}
