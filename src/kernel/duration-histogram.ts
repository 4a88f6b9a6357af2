/** The inclusive upper bounds of the buckets. They are the same for every histogram, so that any histograms can be added up. */
export const BUCKET_BOUNDS_MS: readonly number[] = [
  0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000
]

/**
 * Counts durations since startup in fixed buckets, using about 200 bytes. Unlike the percentiles of a `DurationTimer`, histograms can be
 * aggregated over nodes, contexts and time. Report one with `histogram()`.
 */
export class DurationHistogram {
  readonly #counts: number[] = BUCKET_BOUNDS_MS.map(() => 0)
  #count = 0
  #totalMs = 0

  get count(): number {
    return this.#count
  }

  get totalMs(): number {
    return this.#totalMs
  }

  record(durationMs: number): void {
    this.#count++
    this.#totalMs += durationMs
    for (let bucket = 0; bucket < BUCKET_BOUNDS_MS.length; bucket++) {
      if (durationMs > BUCKET_BOUNDS_MS[bucket]!) continue
      this.#counts[bucket]!++
      return
    }
  }

  /** Returns, for each of `BUCKET_BOUNDS_MS`, the number of durations that were at most that long. */
  cumulativeCounts(): number[] {
    let sum = 0
    return this.#counts.map(count => (sum += count))
  }
}
