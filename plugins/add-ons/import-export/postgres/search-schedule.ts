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
    // A single slow search has probably waited for a server. An outage of a minute must not hide late rows for another twenty.
    this.#dueAtMs = endedMs + PAUSE_FACTOR * Math.min(durationMs, this.#lastDurationMs)
    this.#lastDurationMs = durationMs
  }
}
