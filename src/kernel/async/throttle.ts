import type { Clock } from '../clock.js'
import { sleep } from './sleep.js'

export interface ThrottleOptions {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>
  /**
   * Converts an amount of work to the pause that it requires, as a finite number of milliseconds. For a rate limit, the amount is in bytes.
   * For a duty cycle, it is the time worked in milliseconds: `workedMs => 4 * workedMs` gives a duty cycle of 20%.
   */
  readonly costMs: (amount: number) => number
  /** Maximum length of one pause. Any excess is discarded rather than carried over. Default: no limit. */
  readonly pauseMsMax?: number
  /**
   * Up to this much of the time spent working or idle is deducted from later pauses, like the capacity of a token bucket. With the default
   * of 0, nothing is deducted, so a busy disk or CPU slows the work further.
   */
  readonly burstMs?: number
  /** When this signal is aborted, the current wait and all later waits reject with its reason. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Slows down background work by pausing it between steps (ADR 31). Short pauses accumulate until they reach one millisecond, the resolution
 * of timers. Concurrent callers share the budget: each pause starts when the previous pause ends.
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

  /** Records an amount of work without pausing. Its pause is added to the next `wait` or `reserve`. */
  charge(amount: number): void {
    this.#owedMs += this.options.costMs(amount)
  }

  /** Reserves the accumulated pause and returns the time to wait in milliseconds, often 0. Use this if the caller has its own timer. */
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

  /** Charges `amount`, if given, and waits out the accumulated pause. If no pause is due, it does not yield to the event loop. */
  async wait(amount?: number): Promise<void> {
    const { clock, signal } = this.options
    if (amount !== undefined) this.charge(amount)
    const pauseMs = this.reserve()
    if (pauseMs > 0) await sleep(clock, pauseMs, signal)
    signal?.throwIfAborted()
  }

  /** Charges `stepMs` and pauses. To enforce a duty cycle on a sequential task, call this between its steps. */
  async waitAfterStep(): Promise<void> {
    await this.wait(this.stepMs)
    this.#stepStartedMs = this.options.clock.monotonicMs()
  }
}
