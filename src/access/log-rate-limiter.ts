import type { Clock } from '../kernel/index.js'

const PERIOD_MS = 60_000
const CALLERS_MAX = 100

/** Limits each caller to `linesMax` log lines per minute, because a caller can be rejected thousands of times per second. */
export class LogRateLimiter {
  /** Number of lines logged in the current period, by caller. */
  readonly #lines = new Map<string, number>()
  #periodStartMs = Number.NEGATIVE_INFINITY
  #skipped = 0

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly linesMax = 10
  ) {}

  /**
   * Returns undefined if the caller's next line must be suppressed. Otherwise returns fields to add to the line: `skipped` counts the lines
   * of all callers that were suppressed since the last logged line.
   */
  next(caller: string): { readonly skipped?: number } | undefined {
    const nowMs = this.clock.monotonicMs()
    if (nowMs - this.#periodStartMs >= PERIOD_MS) {
      this.#lines.clear()
      this.#periodStartMs = nowMs
    }
    const lines = this.#lines.get(caller) ?? 0
    if (lines >= this.linesMax || (lines === 0 && this.#lines.size >= CALLERS_MAX)) {
      this.#skipped++
      return undefined
    }
    this.#lines.set(caller, lines + 1)
    const skipped = this.#skipped
    this.#skipped = 0
    return skipped === 0 ? {} : { skipped }
  }
}
