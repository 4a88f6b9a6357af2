import type { Clock } from './clock.js'

/** Number of time slices in the window. Each `advance` clears the oldest. */
const SLICES = 3
/** Resolution: 1/64 ms. */
const UNITS_PER_MS = 64
/** Eight buckets per power of two limit the error of a percentile to 6%. The last bucket ends at 65 s. */
const STEP_BITS = 3
const STEPS = 2 ** STEP_BITS
const DOUBLINGS = 20
const BUCKETS = STEPS * DOUBLINGS
const UNITS_MAX = 2 ** (STEP_BITS + DOUBLINGS - 1) - 1

/** Tracks the count and total duration of operations, plus their latency distribution over the last `windowMs`. */
export class DurationTimer {
  #count = 0
  #totalMs = 0
  readonly #durations = new DurationWindow()
  #advancedAtMs: number

  constructor(
    private readonly clock: Clock,
    private readonly windowMs: number
  ) {
    this.#advancedAtMs = clock.monotonicMs()
  }

  get count(): number {
    return this.#count
  }

  get totalMs(): number {
    return this.#totalMs
  }

  get durations(): DurationWindow {
    this.#advance()
    return this.#durations
  }

  record(durationMs: number): void {
    this.#advance()
    this.#count++
    this.#totalMs += durationMs
    this.#durations.record(durationMs)
  }

  #advance(): void {
    const sliceMs = this.windowMs / SLICES
    const passed = Math.floor((this.clock.monotonicMs() - this.#advancedAtMs) / sliceMs)
    this.#advancedAtMs += passed * sliceMs
    for (let slice = 0; slice < Math.min(passed, SLICES); slice++) this.#durations.advance()
  }
}

/**
 * A sliding-window latency histogram that provides percentiles and the maximum, using 2 KiB of memory. The owner must call `advance` three
 * times per window, so that `record` does not have to read the clock.
 */
export class DurationWindow {
  readonly #counts = new Uint32Array(SLICES * BUCKETS)
  readonly #longestMs = new Float64Array(SLICES)
  #slice = 0

  get maxMs(): number {
    return Math.max(...this.#longestMs)
  }

  record(durationMs: number): void {
    const slice = this.#slice
    this.#counts[slice * BUCKETS + bucketOf(durationMs)]!++
    if (durationMs > this.#longestMs[slice]!) this.#longestMs[slice] = durationMs
  }

  /** Adds the durations of another window to the current slice. */
  add(other: DurationWindow): void {
    const start = this.#slice * BUCKETS
    for (let slice = 0, at = 0; slice < SLICES; slice++)
      for (let bucket = 0; bucket < BUCKETS; bucket++, at++)
        this.#counts[start + bucket]! += other.#counts[at]!
    this.#longestMs[this.#slice] = Math.max(this.#longestMs[this.#slice]!, other.maxMs)
  }

  advance(): void {
    this.#slice = (this.#slice + 1) % SLICES
    this.#counts.fill(0, this.#slice * BUCKETS, (this.#slice + 1) * BUCKETS)
    this.#longestMs[this.#slice] = 0
  }

  /** Returns the duration at each of the `quantiles` (such as 0.95) across all `windows`, or 0 if nothing was recorded. */
  static percentilesMs(windows: readonly DurationWindow[], quantiles: readonly number[]): number[] {
    const counts = new Float64Array(BUCKETS)
    let maxMs = 0
    for (const window of windows) {
      const recorded = window.#counts
      for (let slice = 0; slice < SLICES; slice++) {
        const longestMs = window.#longestMs[slice]!
        if (longestMs === 0) continue
        if (longestMs > maxMs) maxMs = longestMs
        for (let bucket = 0, at = slice * BUCKETS; bucket < BUCKETS; bucket++, at++)
          counts[bucket]! += recorded[at]!
      }
    }
    let total = 0
    for (let bucket = 0; bucket < BUCKETS; bucket++) total += counts[bucket]!
    return quantiles.map(quantile => percentileMs(counts, quantile * total, maxMs))
  }
}

function percentileMs(counts: Float64Array, rank: number, maxMs: number): number {
  let passed = 0
  for (let bucket = 0; bucket < BUCKETS - 1; bucket++) {
    passed += counts[bucket]!
    if (passed > 0 && passed >= rank) return Math.min(middleMs(bucket), maxMs)
  }
  return maxMs
}

/** Returns the bucket for a duration. Buckets are linear for short durations and logarithmic for longer ones. */
function bucketOf(durationMs: number): number {
  const units = Math.min(durationMs * UNITS_PER_MS, UNITS_MAX) | 0
  const shift = 31 - STEP_BITS - Math.clz32(units | STEPS)
  return shift * STEPS + (units >>> shift)
}

function middleMs(bucket: number): number {
  const shift = Math.max(0, (bucket >>> STEP_BITS) - 1)
  const lowest = (bucket - shift * STEPS) * 2 ** shift
  return (lowest + 2 ** shift / 2) / UNITS_PER_MS
}
