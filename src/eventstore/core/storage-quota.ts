import { type Clock, Mutex, reasonOf, sleep, yieldToEventLoop } from '../../kernel/index.js'
import type { KeyRange, KeyValueStore } from '../../storage/index.js'
import type { ContextState } from './context-state.js'
import type { CoreDeps } from './event-store-options.js'
import type { QuotaRule } from './feature.js'
import { bucketRange } from './state/keys.js'

/** The context property that sets the storage quota. */
export const STORAGE_QUOTA_PROPERTY = 'storage.quota'

const HEADROOM_RATIO = 0.1
const HEADROOM_BYTES_MIN = 1024 * 1024

/**
 * Enforces the storage quota of one context (ADR 36). The check happens before an entry is proposed, so `apply` stays deterministic.
 * Proposals in flight count as used, so concurrency does not increase the overshoot.
 */
export class StorageQuota {
  /** The number of writes that this node has rejected. */
  rejections = 0
  /** The size of the proposals in flight, except for exempt ones. */
  pendingBytes = 0
  #usage: StorageUsage | undefined
  /** The usage when the context was found at its quota. It is far above the quota if the operator has lowered the quota. */
  #full: { readonly quotaBytes: number; readonly usedBytes: number } | undefined

  constructor(private readonly store: { readonly state: ContextState; readonly streamsEnded: AbortSignal }) {}

  /** The quota in bytes, or undefined if the context has none. */
  get quotaBytes(): number | undefined {
    const { manager, name } = this.store.state.options
    return manager.quotaOf(name)
  }

  /** The storage that this replica uses, in bytes. Without a quota, this omits the keys, because measuring them means reading them. */
  get usedBytes(): number {
    const { quotaBytes } = this
    return quotaBytes === undefined ? this.#currentUsage.fileBytes : this.#currentUsage.totalBytes(quotaBytes)
  }

  /** Returns why the quota does not allow an entry, and counts that rejection. Returns a promise while the usage is first measured. */
  refusal(rule: QuotaRule): string | Promise<void> | undefined {
    const { quotaBytes } = this
    if (quotaBytes === undefined || rule === 'exempt') return undefined
    const usage = this.#currentUsage
    const usedBytes = usage.totalBytes(quotaBytes) + this.pendingBytes
    if (usage.firstMeasurement !== undefined) return usage.firstMeasurement
    if (usedBytes < quotaBytes) {
      this.#full = undefined
      return undefined
    }
    if (this.#full?.quotaBytes !== quotaBytes) this.#full = { quotaBytes, usedBytes }
    const headroomBytes = Math.max(HEADROOM_BYTES_MIN, HEADROOM_RATIO * quotaBytes)
    if (rule === 'headroom' && usedBytes < this.#full.usedBytes + headroomBytes) return undefined
    this.rejections++
    return `Context ${this.store.state.options.name} has reached its storage quota of ${quotaBytes} bytes (context property ${STORAGE_QUOTA_PROPERTY}): it uses ${usedBytes} bytes. Nothing was stored, and reads still work. Ask an administrator to raise the quota, or to let old events expire once they are backed up`
  }

  /** A state transfer replaces the state, which must then be measured anew. */
  get #currentUsage(): StorageUsage {
    const { state, streamsEnded } = this.store
    if (this.#usage?.state !== state) this.#usage = new StorageUsage(state, streamsEnded)
    return this.#usage
  }
}

/** How long writes wait for the first measurement. After that they proceed, so that a large context is not blocked by a slow scan. */
const FIRST_MEASUREMENT_WAIT_MS = 2000
const FILE_SIZES_VALID_MS = 1000
const PAUSE_MS_MIN = 1000
/** The pause between two measurements is this many times as long as the first of them. */
const PAUSE_FACTOR = 20
/** Some keys are deleted directly in the state store, which only a measurement reveals. */
const NEAR_QUOTA_INTERVAL_MS = 30_000
/** The share of its quota from which a context is measured after every change, and reported as nearly full. */
export const NEAR_QUOTA_RATIO = 0.9
/** The keys are measured again after writes of this share of the quota. */
const DRIFT_RATIO = 0.01

/**
 * Estimates the storage that one replica uses (ADR 36). Files are counted exactly. Keys are measured in the background, and every write
 * since then counts as growth, even if it replaced a value.
 */
export class StorageUsage {
  #files = { bytes: 0, activeSegment: -1, validUntilMs: 0 }
  /** The size of the keys, and the overlay's and the files' counters when that measurement started. */
  #measured: { keyBytes: number; flushedBytes: number; fileBytes: number; atMs: number } | undefined
  #notBeforeMs = Number.NEGATIVE_INFINITY
  #hasStarted = false
  #firstMeasurement: Promise<void> | undefined

  constructor(
    readonly state: ContextState,
    private readonly signal: AbortSignal
  ) {}

  /** Set while the first measurement is worth waiting for. */
  get firstMeasurement(): Promise<void> | undefined {
    return this.#firstMeasurement
  }

  /** The size of the event files, including offloaded ones, and of the features' own files. */
  get fileBytes(): number {
    const { segments, options } = this.state
    const { segment: activeSegment, length } = segments.checkpointPosition()
    const nowMs = options.clock.monotonicMs()
    if (activeSegment !== this.#files.activeSegment || nowMs >= this.#files.validUntilMs) {
      const bytes = segments.sealed().reduce((sum, { length }) => sum + length, this.state.featureFileBytes)
      this.#files = { bytes, activeSegment, validUntilMs: nowMs + FILE_SIZES_VALID_MS }
    }
    return this.#files.bytes + length
  }

  /** Returns the size of the files and keys. Starts a measurement if the estimate has become too imprecise for this quota. */
  totalBytes(quotaBytes: number): number {
    const { fileBytes, state } = this
    const measured = this.#measured
    const flushedSince = state.overlay.flushedBytes - (measured?.flushedBytes ?? 0)
    const total = fileBytes + (measured?.keyBytes ?? 0) + flushedSince + state.overlay.bytes
    const nowMs = state.options.clock.monotonicMs()
    if (nowMs < this.#notBeforeMs) return total
    // New events add index keys that bypass the overlay, so the growth of the files counts as drift too.
    const drift = flushedSince + Math.abs(fileBytes - (measured?.fileBytes ?? 0))
    const isDue =
      measured === undefined ||
      drift >= DRIFT_RATIO * quotaBytes ||
      (total >= NEAR_QUOTA_RATIO * quotaBytes &&
        (drift > 0 || nowMs - measured.atMs >= NEAR_QUOTA_INTERVAL_MS))
    if (isDue) this.#startMeasuring()
    return total
  }

  #startMeasuring(): void {
    const measuring = this.#measure()
    if (this.#hasStarted) return
    this.#hasStarted = true
    const timeout = sleep(this.state.options.clock, FIRST_MEASUREMENT_WAIT_MS)
    this.#firstMeasurement = Promise.race([measuring, timeout]).then(() => {
      this.#firstMeasurement = undefined
    })
  }

  async #measure(): Promise<void> {
    const { options, overlay, keySpace } = this.state
    const { clock, log, name } = options
    const start = { flushedBytes: overlay.flushedBytes, fileBytes: this.fileBytes, atMs: clock.monotonicMs() }
    this.#notBeforeMs = Number.POSITIVE_INFINITY
    try {
      this.#measured = { ...start, keyBytes: await measureKeySpace(options, keySpace, this.signal) }
    } catch (error) {
      log.debug(
        { context: name, reason: reasonOf(error) },
        'failed to measure the keys of a context; retrying'
      )
    }
    const nowMs = clock.monotonicMs()
    this.#notBeforeMs = nowMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (nowMs - start.atMs))
  }
}

const PAGE_KEYS_MAX = 1024
const PAGE_BYTES_MAX = 4 * 1024 * 1024
/** The contexts of a state store are measured one at a time, so that measuring holds only one of its iterators. */
const mutexes = new WeakMap<KeyValueStore, Mutex>()

/**
 * Returns the total size of the keys and values in a key space, in bytes. It reads them in pages, because the engines' own estimates ignore
 * recent writes or assume that all values have the same size. Rejects once `signal` is aborted.
 */
async function measureKeySpace(
  { store, schema, clock }: Pick<CoreDeps, 'store' | 'schema'> & { readonly clock: Clock },
  keySpace: number,
  signal: AbortSignal
): Promise<number> {
  const mutex = mutexes.get(store) ?? new Mutex()
  mutexes.set(store, mutex)
  let bytes = 0
  for (const kind of schema.keyKinds) {
    let rest: KeyRange | undefined = bucketRange(kind, keySpace)
    while (rest !== undefined) {
      signal.throwIfAborted()
      const range: KeyRange = rest
      const page = await mutex.run(() => measurePage(store, range))
      bytes += page.bytes
      rest = page.rest
      if (rest !== undefined) await yieldToEventLoop(clock)
    }
  }
  return bytes
}

async function measurePage(
  store: KeyValueStore,
  range: KeyRange
): Promise<{ bytes: number; rest?: KeyRange }> {
  let bytes = 0
  let keys = 0
  for await (const [key, value] of store.iterate(range)) {
    bytes += key.length + value.length
    if (++keys === PAGE_KEYS_MAX || bytes >= PAGE_BYTES_MAX)
      return { bytes, rest: { gte: Buffer.concat([key, Buffer.of(0)]), lt: range.lt } }
  }
  return { bytes }
}
