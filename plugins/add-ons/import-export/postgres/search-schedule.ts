const PAUSE_FACTOR = 20

/** Decides when to search all holes among a table's indexes, so that this takes about a twentieth of the time, however many there are. */
export class SearchSchedule {
  #dueAtMs = 0
  #lastDurationMs = 0

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueAtMs
  }

  /** Records a search that has ended. */
  record(startedMs: number, endedMs: number): void {
    const durationMs = endedMs - startedMs
    // One slow search has probably waited through an outage. Counting it would delay late rows for 20 times as long as the outage.
    this.#dueAtMs = endedMs + PAUSE_FACTOR * Math.min(durationMs, this.#lastDurationMs)
    this.#lastDurationMs = durationMs
  }
}
