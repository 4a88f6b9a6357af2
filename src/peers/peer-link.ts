import { token } from '../kernel/index.js'
import type { PeerAddress } from './node-calls.js'

/** The greeting of another node that has connected to this one. */
export interface Greeting {
  readonly node: string
  /** Where the caller listens for other nodes. */
  readonly address: PeerAddress
  /** Undefined: the caller belongs to no cluster yet. */
  readonly cluster: string | undefined
  /** The name by which the caller knows this node. */
  readonly target: string
}

export interface PeerInfo {
  readonly node: string
  readonly isConnected: boolean
}

/** Connections to the other nodes. The cluster names the nodes, and learns which of them are connected. */
export interface PeerLink {
  /** Why other nodes can't reach this one, such as a port in use; undefined: they can. A node with peers must not start with a problem. */
  readonly problem: string | undefined
  /** The nodes of the cluster, without this one. Connections to them are kept up; those to others are closed. */
  know(nodes: ReadonlyMap<string, PeerAddress>): void
  /** Two nodes that name different clusters refuse each other with a message. Undefined: this node belongs to none yet. */
  belongTo(cluster: string | undefined): void
  /** Every node that the cluster has named, or that this node has sent something to. */
  peers(): readonly PeerInfo[]
  /**
   * Called for every greeting from another node, also for one that is refused because of its cluster. The port opens before most listeners
   * exist, so a new listener is first given the latest greeting of a node that counts this one as a member of its cluster.
   */
  onGreeting(listener: (greeting: Greeting) => void): void
  /** Called when a node is connected, or not any more. */
  onConnection(listener: (peer: PeerInfo) => void): void
}

export const PeerLink = token<PeerLink>('peers/PeerLink@1')
