/** The callers of one owner that are waiting for a permit. Never empty. */
interface Queue {
  readonly owner: unknown
  readonly waiters: (() => void)[]
}

/** Limits how many tasks run at once. */
export interface Limiter {
  run<T>(task: () => Promise<T>): Promise<T>
}

/**
 * A counting semaphore. The waiting tasks of one owner get their permits in FIFO order, and different owners take turns. The queues are
 * unbounded, so code that uses a semaphore must document what limits the number of callers.
 */
export class Semaphore implements Limiter {
  #available: number
  #waiting = 0
  readonly #queues = new Map<unknown, Queue>()
  /** The values of `#queues` in round-robin order. The first gets the next free permit. */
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

  /**
   * Runs `task` while holding a permit, and returns its result. If a permit is available, the task starts synchronously. If contexts share
   * the semaphore, pass a value that identifies the context as `owner`, so that a flood in one context does not delay the others.
   */
  async run<T>(task: () => Promise<T>, owner?: unknown): Promise<T> {
    if (this.#available > 0) this.#available--
    else await this.#wait(owner)
    try {
      return await task()
    } finally {
      this.release()
    }
  }

  /** Returns a limiter that shares these permits but has its own wait queue, so that its backlog does not delay other callers. */
  newQueue(): Limiter {
    const limiter: Limiter = { run: task => this.run(task, limiter) }
    return limiter
  }

  /** Resolves when the caller holds a permit. Call `release` exactly once afterwards. Prefer `run` if the work fits in one function. */
  acquire(): Promise<void> {
    if (this.#available === 0) return this.#wait(undefined)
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
    if (queue.waiters.length > 1) this.#turns.push(queue)
    else this.#queues.delete(queue.owner)
    queue.waiters.shift()!()
  }

  #wait(owner: unknown): Promise<void> {
    this.#waiting++
    const queue = this.#queues.get(owner) ?? { owner, waiters: [] }
    if (queue.waiters.length === 0) {
      this.#queues.set(owner, queue)
      this.#turns.push(queue)
    }
    return new Promise(resolve => queue.waiters.push(resolve))
  }
}
