import type { Clock, Timer } from '../clock.js'

/**
 * A task with one resettable timer, for retries, debouncing and polling. At most one run is scheduled at a time, and none after `stop`.
 * The task may schedule its own next run. The timer does not keep the process alive.
 */
export class DelayedTask {
  #timer: Timer | undefined
  #isStopped = false

  /** `task` must handle its own errors. Any asynchronous work that it starts is not awaited, and may overlap with the next run. */
  constructor(
    private readonly clock: Pick<Clock, 'after'>,
    private readonly task: () => void
  ) {}

  /** Whether a run is scheduled and has not started yet. */
  get isScheduled(): boolean {
    return this.#timer !== undefined
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Runs the task after `delayMs`, unless a run is already scheduled. */
  schedule(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer ??= this.clock.after(delayMs, () => {
      this.#timer = undefined
      this.task()
    })
  }

  /** Runs the task after `delayMs`, replacing the scheduled run if there is one. */
  reschedule(delayMs: number): void {
    this.cancel()
    this.schedule(delayMs)
  }

  /** Cancels the scheduled run, if there is one. */
  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** Cancels the scheduled run, and ignores all later attempts to schedule one. */
  stop(): void {
    this.#isStopped = true
    this.cancel()
  }
}
