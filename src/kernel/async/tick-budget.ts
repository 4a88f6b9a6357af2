import { type Clock, systemClock } from '../clock.js'

/**
 * Limits how much of one kind of work a single event loop iteration does, so that a burst cannot delay timers and other connections. The
 * unit of work is up to the caller. The caller must also bound the number of waiting tasks.
 */
export class TickBudget {
  readonly #waiting = new Set<() => void>()
  #spent = 0

  constructor(
    private readonly perIterationMax: number,
    private readonly clock: Pick<Clock, 'defer'> = systemClock
  ) {}

  get isExhausted(): boolean {
    return this.#spent >= this.perIterationMax
  }

  /** Records a positive amount of work in this iteration. */
  spend(amount: number): void {
    if (this.#spent === 0) this.clock.defer(() => this.#runWaiting())
    this.#spent += amount
  }

  /** Runs a task now, or in a later iteration if this one is exhausted. Tasks run in order, and should `spend` what they use. */
  run(task: () => void): void {
    if (this.isExhausted) this.#waiting.add(task)
    else task()
  }

  #runWaiting(): void {
    this.#spent = 0
    for (const task of this.#waiting) {
      if (this.isExhausted) return
      this.#waiting.delete(task)
      task()
    }
  }
}
