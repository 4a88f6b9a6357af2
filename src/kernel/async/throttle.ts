import type { Clock } from '../clock.js'
import { sleep } from './sleep.js'

export interface ThrottleOptions {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>
  /**
   * The policy: the pause that an amount of work costs, as a finite number of milliseconds. For a rate limit the amount is in bytes. For a
   * duty cycle it is the time worked, in milliseconds: `workedMs => 4 * workedMs` leaves the work a fifth of the time.
   */
  readonly costMs: (amount: number) => number
  /** Caps the cost of one pause; the excess is forgiven. Default: no cap. */
  readonly pauseMsMax?: number
  /**
   * How much time spent outside pauses is credited against later costs, like the capacity of a token bucket. Default: 0, so pauses come on
   * top of the time that the work takes, and a busy disk or CPU slows the work further.
   */
  readonly burstMs?: number
  /** Aborting it makes the current wait and all later ones reject with its reason. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Slows background work down by pausing it between steps (ADR 31). Costs accumulate until they reach a whole millisecond, because timers
 * are no finer. Concurrent callers share the budget: each pause starts where the previous one ends.
 */
export class Throttle {
  #owedMs = 0
  /** The monotonic time at which the last reserved pause ends. */
  #pausedUntilMs: number
  #stepStartedMs: number

  constructor(private readonly options: ThrottleOptions) {
    this.#pausedUntilMs = this.#stepStartedMs = options.clock.monotonicMs()
  }

  /** Milliseconds since the last `waitAfterStep` resolved, or since the throttle was created. */
  get stepMs(): number {
    return this.options.clock.monotonicMs() - this.#stepStartedMs
  }

  /** Records an amount of work without pausing. The next `wait` or `reserve` pays for it. */
  charge(amount: number): void {
    this.#owedMs += this.options.costMs(amount)
  }

  /** Returns how many milliseconds the caller must pause now, often 0, and counts that pause as taken. For callers with their own timer. */
  reserve(): number {
    const { clock, pauseMsMax = Number.POSITIVE_INFINITY, burstMs = 0 } = this.options
    const dueMs = Math.floor(this.#owedMs)
    if (dueMs === 0) return 0
    this.#owedMs -= dueMs
    const nowMs = clock.monotonicMs()
    const pauseMs = Math.max(this.#pausedUntilMs - nowMs, -burstMs) + Math.min(dueMs, pauseMsMax)
    this.#pausedUntilMs = nowMs + pauseMs
    return Math.max(0, pauseMs)
  }

  /** Charges `amount`, if given, and pauses for what is owed. If nothing is owed, it does not yield to the event loop. */
  async wait(amount?: number): Promise<void> {
    const { clock, signal } = this.options
    if (amount !== undefined) this.charge(amount)
    const pauseMs = this.reserve()
    if (pauseMs > 0) await sleep(clock, pauseMs, signal)
    signal?.throwIfAborted()
  }

  /** Charges `stepMs` and pauses. A sequential task with a duty cycle calls this between its steps. */
  async waitAfterStep(): Promise<void> {
    await this.wait(this.stepMs)
    this.#stepStartedMs = this.options.clock.monotonicMs()
  }
}
