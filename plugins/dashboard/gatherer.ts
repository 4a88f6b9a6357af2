import { type Clock, SingleFlight, withTimeout } from '../../src/kernel/index.js'
import { type ClusterFigures, clusterFigures, type ListedProcessor, nextPosition } from './cluster-figures.js'
import type { EventPosition, NodeFigures } from './node-figures.js'

/** Figures are gathered at most this often, however many pages are open. */
export const ROUND_MS = 1000
const PROCESSORS_WAIT_MS = 300
/** Each position costs its leader one read in a round. Further processors have their lag only in events. */
const POSITIONS_MAX = 200

export interface GathererPorts {
  readonly figures: (positions: readonly EventPosition[]) => Promise<ReadonlyMap<string, NodeFigures>>
  readonly processors: () => Promise<readonly ListedProcessor[]>
  readonly clock: Clock
}

/** Gathers the figures of all nodes when a page asks, and shares them between pages. It does nothing by itself. */
export class Gatherer {
  rounds = 0
  #round: Promise<ClusterFigures> | undefined
  #roundOver = Promise.resolve()
  #processors: readonly ListedProcessor[] = []
  readonly #listing = new SingleFlight()

  constructor(private readonly ports: GathererPorts) {}

  newest(): Promise<ClusterFigures> {
    this.#round ??= this.#gather().finally(() => {
      this.#roundOver = new Promise(resolve =>
        this.ports.clock.after(ROUND_MS, () => {
          this.#round = undefined
          resolve()
        })
      )
    })
    return this.#round
  }

  /** Resolves when `newest` gathers again. A page that waited by a timer of its own would get figures that are up to a round older. */
  roundOver(): Promise<void> {
    return this.#roundOver
  }

  async #gather(): Promise<ClusterFigures> {
    this.rounds++
    const processors = await this.#newestProcessors()
    const positions = processors.flatMap(processor => nextPosition(processor) ?? []).slice(0, POSITIONS_MAX)
    return clusterFigures(await this.ports.figures(positions), processors, this.ports.clock.now())
  }

  /** The list waits seconds for a node that hangs. The verdict must not wait with it, so the round then takes the previous list. */
  async #newestProcessors(): Promise<readonly ListedProcessor[]> {
    const { processors, clock } = this.ports
    const listing = this.#listing.run(async () => {
      this.#processors = await processors()
    })
    await withTimeout({ clock, timeoutMs: PROCESSORS_WAIT_MS }, () => listing)
    return this.#processors
  }
}
