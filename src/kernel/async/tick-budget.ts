import { type Clock, systemClock } from '../clock.js'

/**
 * Limits how much of one kind of work a single event loop iteration does, so that a burst cannot delay timers and other connections. The
 * unit of work is up to the caller. The caller must also bound the number of waiting tasks.
 */
export class TickBudget {
  /** The waiting tasks by lane, with the next lane first. */
  readonly #lanes = new Map<string, Set<() => void>>()
  #spent = 0

  constructor(
    private readonly perIterationMax: number,
    private readonly clock: Pick<Clock, 'defer'> = systemClock
  ) {}

  /** The amount of work in this iteration so far. */
  get spent(): number {
    return this.#spent
  }

  /** The number of tasks that are waiting for a later iteration. */
  get waiting(): number {
    let count = 0
    for (const tasks of this.#lanes.values()) count += tasks.size
    return count
  }

  get isExhausted(): boolean {
    return this.#spent >= this.perIterationMax
  }

  /** Records a positive amount of work in this iteration. */
  spend(amount: number): void {
    if (this.#spent === 0) this.clock.defer(() => this.#runWaiting())
    this.#spent += amount
  }

  /**
   * Runs a task now, or in a later iteration if this one is exhausted. Tasks should `spend` what they use. Those of one lane, such as a
   * context, run in order, and the lanes take turns.
   */
  run(task: () => void, lane = ''): void {
    if (this.isExhausted) this.#lanes.set(lane, (this.#lanes.get(lane) ?? new Set()).add(task))
    else task()
  }

  #runWaiting(): void {
    this.#spent = 0
    // A lane that is set again moves to the end, where this loop visits it again.
    for (const [lane, tasks] of this.#lanes) {
      if (this.isExhausted) return
      const [task] = tasks
      tasks.delete(task!)
      this.#lanes.delete(lane)
      if (tasks.size > 0) this.#lanes.set(lane, tasks)
      task!()
    }
  }
}
