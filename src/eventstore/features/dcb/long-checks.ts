import type { ContextOptions } from '../../core/event-store-options.js'
import { type Selection, termCount } from '../../core/tags/criteria.js'

const LONG_MS = 1000
const LOG_EVERY_MS = 10_000

/** Tells operators about conditions whose check takes a second or more. */
export class LongChecks {
  count = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: Pick<ContextOptions, 'clock' | 'log' | 'name'>) {}

  /** Also counts a check that fails, because its client may have given up. */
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
          'the check of a condition took long: append with the marker that Source gave, and look at myelin.dcb.index.behind'
        )
      }
    }
  }
}
