import type { ContextOptions } from '../../core/event-store-options.js'
import { type EventQuery, termCount } from '../../core/tags/criteria.js'

const SLOW_CHECK_MS = 1000
const LOG_INTERVAL_MS = 10_000

/** Counts and logs condition checks that take a second or more. */
export class SlowCheckMonitor {
  count = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: Pick<ContextOptions, 'clock' | 'log' | 'name'>) {}

  /** Runs and times a check. Checks that throw are timed too, because the client may have cancelled the call after waiting too long. */
  async measure<T>({ from, criteria }: EventQuery, check: () => Promise<T>): Promise<T> {
    const { clock, log, name } = this.options
    const startedMs = clock.monotonicMs()
    try {
      return await check()
    } finally {
      const nowMs = clock.monotonicMs()
      const tookMs = Math.round(nowMs - startedMs)
      if (tookMs >= SLOW_CHECK_MS) this.count++
      if (tookMs >= SLOW_CHECK_MS && nowMs >= this.#loggedMs + LOG_INTERVAL_MS) {
        this.#loggedMs = nowMs
        log.info(
          { context: name, tookMs, marker: from, terms: termCount(criteria), longChecks: this.count },
          'checking an append condition was slow; use the consistency marker that the Source call returns, and check the metric myelin.dcb.index.behind'
        )
      }
    }
  }
}
