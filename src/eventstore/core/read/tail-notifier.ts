import type { Clock } from '../../../kernel/index.js'
import { RoundQueue } from './round-queue.js'

/** Wakes the event streams that wait for the next event of a context. */
export class TailNotifier {
  /** Where the streams that have something to send take turns. */
  readonly rounds: RoundQueue
  #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.rounds = new RoundQueue(clock)
  }

  get size(): number {
    return this.#waiting.size
  }

  /** `wake` is called once, after the next append has been applied. */
  wait(wake: () => void): void {
    this.#waiting.add(wake)
  }

  forget(wake: () => void): void {
    this.#waiting.delete(wake)
  }

  notify(): void {
    if (this.#waiting.size === 0) return
    const waiting = this.#waiting
    this.#waiting = new Set()
    for (const wake of waiting) wake()
  }
}
