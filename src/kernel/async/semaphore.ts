/**
 * A counting semaphore, which limits how many tasks run at once. Waiting tasks get their permits in FIFO order. The queue is unbounded, so
 * code that uses a semaphore must document what limits the number of callers.
 */
export class Semaphore {
  #available: number
  readonly #waiting: (() => void)[] = []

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
    return this.#waiting.length
  }

  /** Runs `task` while holding a permit, and returns its result. If a permit is available, the task starts synchronously. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#available > 0) this.#available--
    else await this.acquire()
    try {
      return await task()
    } finally {
      this.release()
    }
  }

  /** Resolves when the caller holds a permit. Call `release` exactly once afterwards. Prefer `run` if the work fits in one function. */
  acquire(): Promise<void> {
    if (this.#available === 0) return new Promise(resolve => this.#waiting.push(resolve))
    this.#available--
    return Promise.resolve()
  }

  /** Releases a permit. It passes directly to the first waiting caller, so that a new caller cannot jump the queue. */
  release(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#available++
    else next()
  }
}
