import { lruCache } from '../../src/kernel/index.js'
import type { PeerAddress } from '../../src/peers/index.js'

/** Maximum number of addresses learned from handshakes. At the limit, the oldest address is evicted. */
const LEARNED_MAX = 1000

/** Maps node names to addresses. An address in the cluster metadata takes precedence over one advertised in a handshake. */
export class AddressBook {
  #known: ReadonlyMap<string, PeerAddress> = new Map()
  readonly #learned = lruCache<string, PeerAddress>(LEARNED_MAX)

  get known(): ReadonlyMap<string, PeerAddress> {
    return this.#known
  }

  /** Replaces the cluster's nodes and returns the names of those that were removed. */
  setMembers(nodes: ReadonlyMap<string, PeerAddress>): readonly string[] {
    const removed = [...this.#known.keys()].filter(node => !nodes.has(node))
    this.#known = new Map(nodes)
    for (const node of removed) this.#learned.delete(node)
    return removed
  }

  learn(node: string, address: PeerAddress): void {
    this.#learned.set(node, address)
  }

  find(node: string): PeerAddress | undefined {
    return this.#known.get(node) ?? this.#learned.peek(node)
  }
}
