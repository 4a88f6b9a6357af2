import { token } from '../kernel/index.js'
import type { PeerAddress } from './node-calls.js'

/** What a peer stated about itself in its handshake with this node. */
export interface PeerHandshake {
  readonly node: string
  /** The address at which the peer accepts connections. */
  readonly address: PeerAddress
  /** The peer's cluster, or undefined if it has not joined one yet. */
  readonly cluster: string | undefined
  /** The name by which the peer knows this node. */
  readonly target: string
}

export interface PeerInfo {
  readonly node: string
  readonly isConnected: boolean
}

/** Manages the connections to other nodes. The cluster supplies the membership and is notified of connectivity changes. */
export interface PeerConnectivity {
  /** The reason why peers cannot reach this node, such as a port conflict. If this is set, the node may start only if it has no peers. */
  readonly problem: string | undefined
  /** Sets the other nodes of the cluster. The link stays connected to these nodes and disconnects from any that were removed. */
  setMembers(nodes: ReadonlyMap<string, PeerAddress>): void
  /** Sets this node's cluster, or undefined if it has none yet. Nodes of different clusters reject each other's connections. */
  setCluster(cluster: string | undefined): void
  /** Returns every cluster member, and every other node that this node has sent something to. */
  peers(): readonly PeerInfo[]
  /** Says what happened when a member was last dialled in vain, such as "n2:8224 (10.0.0.7) refused the connection". */
  whyUnreachable?(node: string): string | undefined
  /**
   * Registers a listener for all inbound handshakes, even those that are rejected because the caller belongs to another cluster. The port
   * opens before most listeners register, so one earlier handshake is replayed to each new listener. It is the latest one from a peer that
   * considers this node a member of its cluster.
   */
  onHandshake(listener: (handshake: PeerHandshake) => void): void
  /** Registers a listener that is called when a peer connects or disconnects. */
  onConnection(listener: (peer: PeerInfo) => void): void
}

export const PeerConnectivity = token<PeerConnectivity>('peers/PeerLink@1')
