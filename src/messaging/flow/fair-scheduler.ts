import { type Clock, Fifo } from '../../kernel/index.js'

/** No further task starts in an event loop tick once the tasks of that tick have taken this long. */
const SLICE_MS = 10
/** A job lets the other tasks take their turn after this many steps. */
const STEPS_PER_TASK_MAX = 500
/** The lane of the tasks that serve all contexts. No context has this name. */
const SHARED_LANE = ''

/**
 * Spreads work that comes in bulk, such as registrations, lists and the server's own bursts, over event loop ticks. A task runs at once
 * while the tick has time left. Otherwise it waits, and the contexts are served round-robin. Each open call has at most a few waiting
 * tasks. Unlike a `TickBudget`, which suits work of a known size, it measures time.
 */
export class FairScheduler {
  /** The waiting tasks by context, with the next context first. */
  readonly #lanes = new Map<string, Fifo<() => void>>()
  #spentMs = 0
  #isTickScheduled = false

  constructor(private readonly clock: Pick<Clock, 'monotonicMs' | 'defer'>) {}

  get waiting(): number {
    let waiting = 0
    for (const { length } of this.#lanes.values()) waiting += length
    return waiting
  }

  /** Runs `task` now or in a later tick. The task must not throw. */
  run(context: string, task: () => void): void {
    if (this.#lanes.size === 0 && this.#spentMs < SLICE_MS) this.#execute(task)
    else this.enqueue(context, task)
  }

  /** Like `run`, but never runs the task before returning. */
  enqueue(context: string, task: () => void): void {
    const lane = this.#lanes.get(context) ?? new Fifo()
    lane.push(task)
    this.#lanes.set(context, lane)
    this.#scheduleTick()
  }

  /** Like `run`, for a task that has a result or may throw. */
  call<T>(task: () => T, context = SHARED_LANE): Promise<T> {
    return new Promise((resolve, reject) =>
      this.run(context, () => {
        try {
          resolve(task())
        } catch (error) {
          reject(error)
        }
      })
    )
  }

  /**
   * Returns a function that starts a job, unless it is already running. The job calls `step` until it returns false, because nothing is
   * left to do or the receiver has signalled backpressure. A step must be short, and must not throw.
   */
  job(context: string, step: () => boolean): () => void {
    let isRunning = false
    const task = () => {
      const endMs = this.clock.monotonicMs() + SLICE_MS
      for (let steps = 0; steps < STEPS_PER_TASK_MAX && this.clock.monotonicMs() < endMs; steps++) {
        if (step()) continue
        isRunning = false
        return
      }
      this.enqueue(context, task)
    }
    return () => {
      if (isRunning) return
      isRunning = true
      this.run(context, task)
    }
  }

  /** Calls `action` for each item, as a job. */
  forEach<T>(context: string, items: Iterable<T>, action: (item: T) => void = () => {}): void {
    const iterator = items[Symbol.iterator]()
    this.job(context, () => {
      const { done, value } = iterator.next()
      if (!done) action(value)
      return !done
    })()
  }

  /** Runs all waiting tasks now, including the remaining steps of jobs. */
  flush(): void {
    while (this.#lanes.size > 0) this.#startTick()
  }

  #execute(task: () => void): void {
    this.#scheduleTick()
    const startMs = this.clock.monotonicMs()
    task()
    this.#spentMs += this.clock.monotonicMs() - startMs
  }

  #scheduleTick(): void {
    if (this.#isTickScheduled) return
    this.#isTickScheduled = true
    this.clock.defer(() => this.#startTick())
  }

  #startTick(): void {
    this.#isTickScheduled = false
    this.#spentMs = 0
    // A lane that is set again moves to the end, where this loop visits it again.
    for (const [context, lane] of this.#lanes) {
      if (this.#spentMs >= SLICE_MS) return
      const task = lane.shift()!
      this.#lanes.delete(context)
      if (lane.length > 0) this.#lanes.set(context, lane)
      this.#execute(task)
    }
  }
}
