import type { ContextOptions } from '../../core/event-store-options.js'
import { type Selection, termCount } from '../../core/tags/criteria.js'

const LONG_MS = 1000
const LOG_EVERY_MS = 10_000

/** Counts and logs condition checks that take a second or more. */
export class LongChecks {
  count = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: Pick<ContextOptions, 'clock' | 'log' | 'name'>) {}

  /** Runs and times a check. Failed checks count too, because the client may have given up on a slow one. */
  async watch<T>({ from, criteria }: Selection, check: () => Promise<T>): Promise<T> {
    const { clock, log, name } = this.options
    const beganMs = clock.monotonicMs()
    try {
      return await check()
    } finally {
      const nowMs = clock.monotonicMs()
      const tookMs = Math.round(nowMs - beganMs)
      if (tookMs >= LONG_MS) this.count++
      if (tookMs >= LONG_MS && nowMs >= this.#loggedMs + LOG_EVERY_MS) {
        this.#loggedMs = nowMs
        log.info(
          { context: name, tookMs, marker: from, terms: termCount(criteria), longChecks: this.count },
          'slow append condition check; append with the marker returned by Source, and check the metric myelin.dcb.index.behind'
        )
      }
    }
  }
}
