import type { Index } from '../../../src/consensus/core/types.js'
import type { CoreNode } from './core-node.js'
import type { CoreWorld } from './core-world.js'

const CACHED_ENTRIES = 4

/** Models which stored entries are in memory: the newest ones, and those that were loaded recently. */
export class LogCache {
  #loadedFrom = Number.POSITIVE_INFINITY
  #requestedFrom = Number.POSITIVE_INFINITY

  constructor(
    private readonly node: CoreNode,
    private readonly world: CoreWorld
  ) {}

  mustLoad(from: Index): boolean {
    if (!this.world.hasColdLog) return false
    if (from > this.node.disk.lastIndex - CACHED_ENTRIES || from >= this.#loadedFrom) return false
    if (this.#requestedFrom === Number.POSITIVE_INFINITY) this.#load()
    this.#requestedFrom = Math.min(this.#requestedFrom, from)
    return true
  }

  clear(): void {
    this.#loadedFrom = Number.POSITIVE_INFINITY
    this.#requestedFrom = Number.POSITIVE_INFINITY
  }

  #load(): void {
    this.node.when(this.world.diskDelay(this.node.id), () => {
      this.#loadedFrom = this.#requestedFrom
      this.#requestedFrom = Number.POSITIVE_INFINITY
      this.node.raw!.entriesLoaded()
      this.node.drain()
      // Sometimes the loaded entries are evicted again right away.
      if (this.world.diskRandom.chance(0.5)) this.#loadedFrom = Number.POSITIVE_INFINITY
    })
  }
}
