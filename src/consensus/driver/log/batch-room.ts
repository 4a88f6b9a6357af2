import type { Replica } from '../group/replica.js'

type Waiting = Pick<Replica, 'wake'>

/**
 * The groups whose proposals did not all fit in the current log batch. Groups that got nothing into it go first in the next batch, so that
 * a busy group cannot starve the others.
 */
export class BatchRoom {
  readonly #empty = new Set<Waiting>()
  readonly #served = new Set<Waiting>()

  wait(group: Waiting, isServed: boolean): void {
    if (isServed) this.#served.add(group)
    else this.#empty.add(group)
  }

  /** Wakes the waiting groups. Called when a new, empty batch is available. */
  opened(): void {
    if (this.#empty.size === 0 && this.#served.size === 0) return
    for (const groups of [this.#empty, this.#served]) {
      for (const group of groups) group.wake()
      groups.clear()
    }
  }
}
