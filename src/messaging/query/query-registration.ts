import { RESULT_NAMES_MAX } from '../handlers/handler.js'
import type { QueryHandler } from './query-handler.js'

/** Weight of the latest sample in the exponential moving average. */
const WEIGHT = 0.1

/** A handler's entry in the route of a query, with its measured latency. */
export class QueryRegistration {
  readonly resultNames = new Set<string>()
  /** Number of completed queries. */
  completed = 0
  /** Exponential moving average of the latency. */
  averageMs = 0

  constructor(
    readonly query: string,
    readonly stream: QueryHandler
  ) {}

  /** Records a result type name. At most `RESULT_NAMES_MAX` names are stored, which is harmless because they are only displayed. */
  addResultName(resultName: string): void {
    if (this.resultNames.size < RESULT_NAMES_MAX) this.resultNames.add(resultName)
  }

  recordDuration(durationMs: number): void {
    this.averageMs =
      this.completed === 0 ? durationMs : this.averageMs + WEIGHT * (durationMs - this.averageMs)
    this.completed++
  }
}
