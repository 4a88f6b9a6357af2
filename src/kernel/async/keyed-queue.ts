import { Semaphore } from './semaphore.js'

interface KeyState {
  readonly running: Promise<void>
  /** The queued run, which starts when `running` has finished. All callers that arrive in the meantime share it. */
  next?: Promise<void>
}

/**
 * A deduplicating work queue, as used by reconcilers. Runs of `task` for the same key never overlap, and at most `concurrency` keys run at
 * once. Each key has at most one run in progress and one queued, so the number of keys bounds the queue.
 */
export class KeyedQueue {
  readonly #keys = new Map<string, KeyState>()
  readonly #semaphore: Semaphore

  /** `task` must not reject. */
  constructor(
    concurrency: number,
    private readonly task: (key: string) => Promise<void>
  ) {
    this.#semaphore = new Semaphore(concurrency)
  }

  /** Requests a run for `key`, and resolves when that run has finished. A run that was already in progress does not count. */
  run(key: string): Promise<void> {
    const state = this.#keys.get(key)
    if (state === undefined) return this.#start(key)
    state.next ??= state.running.then(() => this.#start(key))
    return state.next
  }

  /** Resolves when no run is in progress or queued, including runs that are requested during the wait. */
  async idle(): Promise<void> {
    while (this.#keys.size > 0)
      await Promise.all([...this.#keys.values()].map(({ running, next }) => next ?? running))
  }

  #start(key: string): Promise<void> {
    // The task starts in a later microtask, so that the key is registered before the task can request another run.
    const running = Promise.resolve()
      .then(() => this.#semaphore.run(() => this.task(key)))
      .then(() => {
        if (state.next === undefined) this.#keys.delete(key)
      })
    const state: KeyState = { running }
    this.#keys.set(key, state)
    return running
  }
}
