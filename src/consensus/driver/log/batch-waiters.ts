import type { Replica } from '../group/replica.js'

type Waiter = Pick<Replica, 'wake'>

/**
 * Tracks the groups that have proposals left over because the current log batch is full. A group that got nothing into this batch goes
 * first in the next one, so that a busy group cannot starve the others.
 */
export class BatchWaiters {
  readonly #unserved = new Set<Waiter>()
  readonly #served = new Set<Waiter>()

  wait(group: Waiter, isServed: boolean): void {
    if (isServed) this.#served.add(group)
    else this.#unserved.add(group)
  }

  /** Wakes the waiting groups. Called when a new, empty batch is available. */
  wakeAll(): void {
    if (this.#unserved.size === 0 && this.#served.size === 0) return
    for (const groups of [this.#unserved, this.#served]) {
      for (const group of groups) group.wake()
      groups.clear()
    }
  }
}
