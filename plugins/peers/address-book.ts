import { lruCache } from '../../src/kernel/index.js'
import type { PeerAddress } from '../../src/peers/index.js'

/** Maximum number of addresses learned from handshakes. Beyond that, the oldest is evicted. */
const GREETED_MAX = 1000

/** Maps nodes to addresses, preferring the cluster metadata over the address that a node advertised in its handshake. */
export class AddressBook {
  #known: ReadonlyMap<string, PeerAddress> = new Map()
  readonly #greeted = lruCache<string, PeerAddress>(GREETED_MAX)

  get known(): ReadonlyMap<string, PeerAddress> {
    return this.#known
  }

  /** Replaces the cluster's nodes and returns the names of those that were removed. */
  know(nodes: ReadonlyMap<string, PeerAddress>): readonly string[] {
    const gone = [...this.#known.keys()].filter(node => !nodes.has(node))
    this.#known = new Map(nodes)
    for (const node of gone) this.#greeted.delete(node)
    return gone
  }

  greeted(node: string, address: PeerAddress): void {
    this.#greeted.set(node, address)
  }

  find(node: string): PeerAddress | undefined {
    return this.#known.get(node) ?? this.#greeted.peek(node)
  }
}
