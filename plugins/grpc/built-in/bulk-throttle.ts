/** A context counts as active for this long after a small call. */
const ACTIVE_MS = 1000
/** About as long as a small append takes, including its fsync. */
const PAUSE_MS = 3
/** Pauses take at most this fraction of the time. */
const PAUSED_FRACTION = 1 / 3
const CREDIT_MS_MAX = 10
/**
 * Small calls lose their priority while their input takes more than this fraction of the time. Bulk input gets one short slice per event loop
 * iteration, so a flood that makes the iterations long would starve it.
 */
const SMALL_CALLS_FRACTION = 1 / 5
/** How far a burst of small calls may exceed that fraction. The excess is remembered up to twice this amount. */
const EXCESS_MS_MAX = 10

interface SmallCall {
  context: string | undefined
  atMs: number
}

/**
 * Gives small calls priority over the bulk input of other contexts. A small append needs several event loop iterations and an fsync, which it
 * shares with all contexts. Short time slices alone do not help, because it would wait for one in every iteration. So bulk input also pauses
 * briefly after each small call. A context's own small calls never slow down its bulk input.
 */
export class BulkThrottle {
  /** Total length of the pauses. */
  pausedMs = 0
  /** The latest small call, and the latest one of any other context. */
  #latest: SmallCall = { context: undefined, atMs: Number.NEGATIVE_INFINITY }
  #other: SmallCall = { ...this.#latest }
  #pausedUntilMs = Number.NEGATIVE_INFINITY
  #creditMs = CREDIT_MS_MAX
  #creditedAtMs = Number.NEGATIVE_INFINITY
  /** The context of the latest bulk input, which must not be able to end the priority of others with small calls of its own. */
  #bulkContext: string | undefined
  #excessMs = 0
  #excessAtMs = 0

  /** Records a small call, whose input took `tookMs` to process. */
  recordSmallCall(context: string, nowMs: number, tookMs = 0): void {
    if (context !== this.#bulkContext) {
      this.#excessMs = Math.min(2 * EXCESS_MS_MAX, this.#excessMsAt(nowMs) + tookMs)
      this.#excessAtMs = nowMs
    }
    if (context !== this.#latest.context) [this.#latest, this.#other] = [this.#other, this.#latest]
    this.#latest.context = context
    this.#latest.atMs = nowMs
  }

  /** Records that this context has bulk input. Returns whether another one has priority, so that the input must get short slices. */
  isContended(context: string, nowMs: number): boolean {
    this.#bulkContext = context
    return nowMs - this.#lastSmallCallMs(context) < ACTIVE_MS && this.#excessMsAt(nowMs) <= EXCESS_MS_MAX
  }

  /** Returns how many milliseconds this context's bulk input must wait now. Concurrent callers share one pause. */
  reservePause(context: string, nowMs: number): number {
    const untilMs = this.#lastSmallCallMs(context) + PAUSE_MS
    if (untilMs <= nowMs) return 0
    this.#creditMs = Math.min(CREDIT_MS_MAX, this.#creditMs + (nowMs - this.#creditedAtMs) * PAUSED_FRACTION)
    this.#creditedAtMs = nowMs
    const fromMs = Math.max(nowMs, this.#pausedUntilMs)
    // Timers have a resolution of one millisecond.
    const addedMs = Math.floor(Math.min(untilMs - fromMs, this.#creditMs))
    if (addedMs > 0) {
      this.#creditMs -= addedMs
      this.pausedMs += addedMs
      this.#pausedUntilMs = fromMs + addedMs
    }
    return Math.max(0, Math.round(this.#pausedUntilMs - nowMs))
  }

  #excessMsAt(nowMs: number): number {
    return Math.max(0, this.#excessMs - (nowMs - this.#excessAtMs) * SMALL_CALLS_FRACTION)
  }

  #lastSmallCallMs(exceptContext: string): number {
    return (this.#latest.context === exceptContext ? this.#other : this.#latest).atMs
  }
}
