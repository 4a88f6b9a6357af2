import { ReadSlots } from '../../storage/index.js'

interface Lane {
  readonly running: Promise<void>
  /** Begins when `running` has ended. All callers that arrive meanwhile share it. */
  next?: Promise<void>
}

/** Runs a task per key: one at a time for each key, and for at most `concurrency` keys at once. It holds at most two runs per key. */
export class KeyedQueue {
  readonly #lanes = new Map<string, Lane>()
  readonly #slots: ReadSlots

  /** `task` must not reject. */
  constructor(
    concurrency: number,
    private readonly task: (key: string) => Promise<void>
  ) {
    this.#slots = new ReadSlots(concurrency)
  }

  has(key: string): boolean {
    return this.#lanes.has(key)
  }

  /** Resolves when a run that began after this call has ended. */
  run(key: string): Promise<void> {
    const lane = this.#lanes.get(key)
    if (lane === undefined) return this.#start(key)
    lane.next ??= lane.running.then(() => this.#start(key))
    return lane.next
  }

  /** Resolves when nothing runs or waits. */
  async idle(): Promise<void> {
    while (this.#lanes.size > 0)
      await Promise.all([...this.#lanes.values()].map(({ running, next }) => next ?? running))
  }

  #start(key: string): Promise<void> {
    // The task begins in a later microtask, so that the lane exists before it can ask for another run.
    const running = Promise.resolve()
      .then(() => this.#slots.run(() => this.task(key)))
      .then(() => {
        if (lane.next === undefined) this.#lanes.delete(key)
      })
    const lane: Lane = { running }
    this.#lanes.set(key, lane)
    return running
  }
}
