import type { PartMarker, SegmentIndex, TimePoint } from './segment-index.js'

/**
 * Finds a token by time, although timestamps of clients may go backwards. It uses the running maximum of the timestamps. The first event
 * with a timestamp of at least an instant is also the first at which this maximum reaches the instant.
 */
export class TimeIndex {
  readonly #stored: PartMarker[]

  /** `stored` in order. */
  constructor(stored: readonly PartMarker[]) {
    this.#stored = [...stored]
  }

  get timestampMaxMs(): number | undefined {
    return this.#stored.at(-1)?.timestampMaxMs
  }

  /** First token of the newest part that is stored. */
  get lastPart(): number | undefined {
    return this.#stored.at(-1)?.part
  }

  addStored(marker: PartMarker): void {
    this.#stored.push(marker)
  }

  /** A token at or before the one wanted, at most one index step away; undefined when every event is older than `instantMs`. */
  searchFrom(instantMs: number, inMemory: readonly SegmentIndex[]): number | undefined {
    const part =
      this.#stored.find(marker => marker.timestampMaxMs >= instantMs) ??
      inMemory.find(index => index.timestampMaxMs >= instantMs)
    return part === undefined ? undefined : (lastBefore(part.timePoints, instantMs) ?? part.part)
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
