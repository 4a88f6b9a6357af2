/**
 * Runs asynchronous tasks one at a time, in call order. It is not reentrant: a task that awaits another task of the same mutex deadlocks.
 * The queue is unbounded, so if nothing else limits the number of callers, check `pending` before calling `run`.
 */
export class Mutex {
  #tail: Promise<void> = Promise.resolve()
  #pending = 0
  readonly #release = (): void => {
    this.#pending--
  }

  /** The number of tasks that are running or waiting. */
  get pending(): number {
    return this.#pending
  }

  /**
   * Runs `task` after all earlier tasks have settled, and returns its result. The task never starts synchronously.
   *
   * A failure does not affect later tasks. It is reported only through the returned promise, and never as an unhandled rejection, so the
   * caller must await or handle that promise.
   */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    this.#pending++
    const result = this.#tail.then(task)
    this.#tail = result.then(this.#release, this.#release)
    return result
  }

  /** Resolves when the tasks that were submitted before this call have settled. Never rejects. */
  idle(): Promise<void> {
    return this.#tail
  }
}
