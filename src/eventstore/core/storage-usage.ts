import { reasonOf, sleep } from '../../kernel/index.js'
import type { ContextState } from './context-state.js'
import { measureKeySpace } from './state/key-space-size.js'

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
