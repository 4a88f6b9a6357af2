import type { Clock, Timer } from '../../src/kernel/index.js'

/** A client gets one second to finish its messages, and the Java connector then takes up to five to close its old connection. */
const HANDOVER_MS = 7000

/**
 * Remembers for a few seconds which nodes have ceased to route the messages of a context. Every node does so by its own clock, and keeps
 * its links to such a node meanwhile, so that the messages in progress are completed while the clients move.
 */
export class Departures {
  #members: ReadonlyMap<number, readonly string[]> = new Map()
  /** The end of each handover, by group and node. */
  readonly #handovers = new Map<number, Map<string, Timer>>()
  readonly #listeners = new Set<() => void>()

  constructor(private readonly clock: Clock) {}

  /** Registers a listener that is called whenever a handover has run out. */
  onEnd(listener: () => void): void {
    this.#listeners.add(listener)
  }

  of(group: number): string[] {
    return [...(this.#handovers.get(group)?.keys() ?? [])]
  }

  /** Starts a handover for each node that is no longer in `members`, and cancels it for each that is back. Keys are group ids. */
  update(members: ReadonlyMap<number, readonly string[]>): void {
    for (const [group, nodes] of members) {
      for (const node of nodes) this.#end(group, node)
      for (const node of this.#members.get(group) ?? []) if (!nodes.includes(node)) this.#begin(group, node)
    }
    this.#members = members
  }

  #begin(group: number, node: string): void {
    const timer = this.clock.after(HANDOVER_MS, () => {
      this.#end(group, node)
      for (const listener of this.#listeners) listener()
    })
    this.#handovers.set(group, (this.#handovers.get(group) ?? new Map()).set(node, timer))
  }

  #end(group: number, node: string): void {
    const handovers = this.#handovers.get(group)
    handovers?.get(node)?.cancel()
    handovers?.delete(node)
    if (handovers?.size === 0) this.#handovers.delete(group)
  }
}
