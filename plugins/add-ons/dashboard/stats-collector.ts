import { type Clock, SingleFlight, withTimeout, yieldToEventLoop } from '../../../src/kernel/index.js'
import { type ClusterStats, combineStats, type ProcessorListEntry } from './cluster-stats.js'
import type { NodeStats } from './node-stats.js'

/** Minimum interval between two collection rounds, regardless of how many dashboards are open. */
export const COLLECTION_INTERVAL_MS = 1000
const PROCESSORS_WAIT_MS = 300

export interface StatsCollectorDeps {
  readonly stats: () => Promise<ReadonlyMap<string, NodeStats>>
  readonly processors: () => Promise<readonly ProcessorListEntry[]>
  readonly clock: Clock
}

/** Collects the stats of all nodes on demand, and shares each result between all open dashboards. It does no background work. */
export class StatsCollector {
  rounds = 0
  #round: Promise<ClusterStats> | undefined
  #roundExpired = Promise.resolve()
  #processors: readonly ProcessorListEntry[] = []
  readonly #listing = new SingleFlight()

  constructor(private readonly deps: StatsCollectorDeps) {}

  /** Returns the stats of the current round, starting a new round if the previous one has expired. */
  latest(): Promise<ClusterStats> {
    this.#round ??= this.#collect().finally(() => {
      this.#roundExpired = new Promise(resolve =>
        this.deps.clock.after(COLLECTION_INTERVAL_MS, () => {
          this.#round = undefined
          resolve()
        })
      )
    })
    return this.#round
  }

  /** Resolves when the current round expires. All streams wait for this. A stream with its own timer could lag one round behind. */
  roundExpired(): Promise<void> {
    return this.#roundExpired
  }

  async #collect(): Promise<ClusterStats> {
    this.rounds++
    const processors = await this.#newestProcessors()
    // With long lists, each step takes tens of milliseconds, so let other work run in between.
    const { stats, clock } = this.deps
    await yieldToEventLoop(clock)
    const byNode = await stats()
    await yieldToEventLoop(clock)
    const combined = combineStats(byNode, processors)
    await yieldToEventLoop(clock)
    return combined
  }

  /**
   * Returns the current processor list, or the previous list after a short timeout. Listing processors takes seconds if a node hangs, and
   * the health report must not wait that long.
   */
  async #newestProcessors(): Promise<readonly ProcessorListEntry[]> {
    const { processors, clock } = this.deps
    const listing = this.#listing.run(async () => {
      this.#processors = await processors()
    })
    await withTimeout({ clock, timeoutMs: PROCESSORS_WAIT_MS }, () => listing)
    return this.#processors
  }
}
