import type { QueryHandler } from './query-handler.js'

const RESULT_NAMES_MAX = 100
/** Weight of the latest duration in the moving average. */
const WEIGHT = 0.1

/** States that a stream handles a query, and measures how fast. */
export class QueryRegistration {
  readonly resultNames = new Set<string>()
  /** Queries finished. */
  answered = 0
  /** Moving average. */
  averageMs = 0

  constructor(
    readonly query: string,
    readonly stream: QueryHandler
  ) {}

  /** Result names are only shown to people, so those beyond the first hundred are left out. */
  addResultName(resultName: string): void {
    if (this.resultNames.size < RESULT_NAMES_MAX) this.resultNames.add(resultName)
  }

  recordDuration(durationMs: number): void {
    this.averageMs =
      this.answered === 0 ? durationMs : this.averageMs + WEIGHT * (durationMs - this.averageMs)
    this.answered++
  }
}
