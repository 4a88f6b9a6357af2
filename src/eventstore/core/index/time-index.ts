import type { ExtentIndex, ExtentTimeIndex } from './extent-index.js'

/**
 * Maps a time to a token. Client timestamps can go backwards, so the index stores their running maximum, which is monotonic and therefore
 * searchable. The result is the same: the running maximum first reaches an instant at the first event whose timestamp reaches it.
 */
export class TimeIndex {
  /** `stored` must be in token order. */
  constructor(private readonly stored: ExtentTimeIndex[]) {}

  get timestampMaxMs(): number | undefined {
    return this.stored.at(-1)?.timestampMaxMs
  }

  /** First token of the newest stored extent. */
  get lastExtent(): number | undefined {
    return this.stored.at(-1)?.extent
  }

  /** Adds the marker of a stored extent. Its fields are copied, because the argument may be a whole `ExtentIndex` that must be freed. */
  addStored({ extent, timestampMaxMs, timePoints }: ExtentTimeIndex): void {
    this.stored.push({ extent, timestampMaxMs, timePoints })
  }

  /**
   * Returns the token at which to start scanning for `instantMs`. It is at most one sampling interval before the matching event. Returns
   * undefined if all events are older.
   */
  searchFrom(instantMs: number, inMemory: readonly ExtentIndex[]): number | undefined {
    const extent =
      this.stored.find(marker => marker.timestampMaxMs >= instantMs) ??
      inMemory.find(index => index.timestampMaxMs >= instantMs)
    return extent?.timePoints.findLast(point => point.timestampMaxMs < instantMs)?.token ?? extent?.extent
  }
}
