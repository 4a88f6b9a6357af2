/**
 * A counting semaphore: limits how many tasks run at once. Waiting tasks get their permits in the order of the calls. The queue has no
 * limit of its own, so each owner says what bounds the number of its callers.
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

  /** Runs `task` with a permit, and settles as it does. If a permit is available, the task starts synchronously. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#available > 0) this.#available--
    else await this.acquire()
    try {
      return await task()
    } finally {
      this.release()
    }
  }

  /** Resolves when the caller holds a permit, which it must `release` exactly once. Prefer `run` where the work is one function. */
  acquire(): Promise<void> {
    if (this.#available === 0) return new Promise(resolve => this.#waiting.push(resolve))
    this.#available--
    return Promise.resolve()
  }

  /** Returns a permit. It passes directly to the first waiting caller, so that a later one cannot overtake it. */
  release(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#available++
    else next()
  }
}
