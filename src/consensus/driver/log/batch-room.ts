import type { Replica } from '../group/replica.js'

type Waiting = Pick<Replica, 'wake'>

/**
 * Groups whose proposals did not all fit into the current batch to the log. Groups that got none into it come first in the next
 * batch, so that a busy group can't block the others.
 */
export class BatchRoom {
  readonly #empty = new Set<Waiting>()
  readonly #served = new Set<Waiting>()

  wait(group: Waiting, isServed: boolean): void {
    if (isServed) this.#served.add(group)
    else this.#empty.add(group)
  }

  /** The next batch is empty: wakes the waiting groups. */
  opened(): void {
    if (this.#empty.size === 0 && this.#served.size === 0) return
    for (const groups of [this.#empty, this.#served]) {
      for (const group of groups) group.wake()
      groups.clear()
    }
  }
}
