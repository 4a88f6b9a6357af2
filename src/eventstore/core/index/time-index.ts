import type { ExtentIndex, ExtentMarker, TimePoint } from './extent-index.js'

/**
 * Maps a time to a token. Client timestamps can go backwards, so the index tracks their running maximum. The first event whose timestamp is
 * at or after an instant is also the first at which the running maximum reaches that instant.
 */
export class TimeIndex {
  readonly #stored: ExtentMarker[]

  /** `stored` must be in token order. */
  constructor(stored: readonly ExtentMarker[]) {
    this.#stored = [...stored]
  }

  get timestampMaxMs(): number | undefined {
    return this.#stored.at(-1)?.timestampMaxMs
  }

  /** First token of the newest stored extent. */
  get lastExtent(): number | undefined {
    return this.#stored.at(-1)?.extent
  }

  addStored(marker: ExtentMarker): void {
    this.#stored.push(marker)
  }

  /**
   * Returns the token at which to start scanning for `instantMs`, at most one sample before the match, or undefined if all events are
   * older.
   */
  searchFrom(instantMs: number, inMemory: readonly ExtentIndex[]): number | undefined {
    const extent =
      this.#stored.find(marker => marker.timestampMaxMs >= instantMs) ??
      inMemory.find(index => index.timestampMaxMs >= instantMs)
    return extent === undefined ? undefined : (lastBefore(extent.timePoints, instantMs) ?? extent.extent)
  }
}

function lastBefore(points: readonly TimePoint[], instantMs: number): number | undefined {
  let low = 0
  let high = points.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (points[middle]!.timestampMaxMs < instantMs) low = middle + 1
    else high = middle
  }
  return points[low - 1]?.token
}
