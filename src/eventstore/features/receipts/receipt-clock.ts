import type { Clock } from '../../../kernel/index.js'

const TICKS_PER_WINDOW = 100
const TICK_MS_MAX = 600_000

/**
 * The replicated time by which explicit receipts expire. It advances only through log entries, one tick at a time, after the leader has
 * measured that tick on its monotonic clock. So no wall clock can make a receipt expire early, and an outage only makes it last longer.
 */
export class ReceiptClock {
  nowMs = 0
  #advancedAtMs: number

  constructor(private readonly clock: Clock) {
    this.#advancedAtMs = clock.monotonicMs()
  }

  /** Returns when a receipt that is issued now expires. The current tick may be almost over, so it does not count. */
  expiryOf(windowMs: number): number {
    return this.nowMs + tickMsOf(windowMs) + windowMs
  }

  /** Returns the time to which the leader may advance the clock. It is `nowMs` until a tick has passed. */
  dueMs(windowMs: number): number {
    const tickMs = tickMsOf(windowMs)
    return this.nowMs + (this.clock.monotonicMs() - this.#advancedAtMs >= tickMs ? tickMs : 0)
  }

  advanceTo(nowMs: number): void {
    if (nowMs <= this.nowMs) return
    this.nowMs = nowMs
    this.#advancedAtMs = this.clock.monotonicMs()
  }
}

/** Whole seconds, because the leader checks once per second. */
function tickMsOf(windowMs: number): number {
  return Math.min(TICK_MS_MAX, 1000 * Math.ceil(windowMs / TICKS_PER_WINDOW / 1000))
}
