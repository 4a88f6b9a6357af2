type Queue = (() => void)[]

/** Limits how many tasks run at once. */
export interface Limiter {
  run<T>(task: () => Promise<T>): Promise<T>
}

/**
 * A counting semaphore. Waiting tasks get their permits in FIFO order, unless they are in different queues (see `newQueue`). A queue is
 * unbounded, so code that uses a semaphore must document what limits the number of callers.
 */
export class Semaphore implements Limiter {
  #available: number
  #waiting = 0
  readonly #queue: Queue = []
  /** The queues that are not empty, in the order of their next turn. */
  readonly #turns: Queue[] = []

  /** `permits` is at least 1, and may be `Infinity`. */
  constructor(readonly permits: number) {
    this.#available = permits
  }

  /** The number of permits that are not in use. */
  get available(): number {
    return this.#available
  }

  /** The number of callers that are waiting for a permit. */
  get waiting(): number {
    return this.#waiting
  }

  /** Runs `task` while holding a permit, and returns its result. If a permit is available, the task starts synchronously. */
  run<T>(task: () => Promise<T>): Promise<T> {
    return this.#run(task, this.#queue)
  }

  /** Returns a limiter with the same permits, but a queue of its own. The queues take turns, so a long one does not delay the others. */
  newQueue(): Limiter {
    const queue: Queue = []
    return { run: task => this.#run(task, queue) }
  }

  /** Resolves when the caller holds a permit. Call `release` exactly once afterwards. Prefer `run` if the work fits in one function. */
  acquire(): Promise<void> {
    if (this.#available === 0) return this.#wait(this.#queue)
    this.#available--
    return Promise.resolve()
  }

  /** Releases a permit. It passes directly to the next waiting caller, so that a new caller cannot jump the queue. */
  release(): void {
    const queue = this.#turns.shift()
    if (queue === undefined) {
      this.#available++
      return
    }
    this.#waiting--
    if (queue.length > 1) this.#turns.push(queue)
    queue.shift()!()
  }

  async #run<T>(task: () => Promise<T>, queue: Queue): Promise<T> {
    if (this.#available > 0) this.#available--
    else await this.#wait(queue)
    try {
      return await task()
    } finally {
      this.release()
    }
  }

  #wait(queue: Queue): Promise<void> {
    this.#waiting++
    if (queue.length === 0) this.#turns.push(queue)
    return new Promise(resolve => queue.push(resolve))
  }
}
