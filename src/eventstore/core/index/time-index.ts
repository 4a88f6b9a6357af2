import type { ExtentIndex, ExtentMarker } from './extent-index.js'

/**
 * Maps a time to a token. Client timestamps can go backwards, so the index tracks their running maximum, which can be searched. The first
 * event with a timestamp at or after an instant is also the first event at which the running maximum reaches that instant.
 */
export class TimeIndex {
  /** `stored` must be in token order. */
  constructor(private readonly stored: ExtentMarker[]) {}

  get timestampMaxMs(): number | undefined {
    return this.stored.at(-1)?.timestampMaxMs
  }

  /** First token of the newest stored extent. */
  get lastExtent(): number | undefined {
    return this.stored.at(-1)?.extent
  }

  /** Copies the fields of the marker, because the argument may be a whole `ExtentIndex`, which must not stay in memory. */
  addStored({ extent, timestampMaxMs, timePoints }: ExtentMarker): void {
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
