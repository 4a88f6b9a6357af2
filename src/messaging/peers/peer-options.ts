import type { PermitGrantOptions } from '../flow/permit-granter.js'
import type { BalancingOptions } from '../placement/client-balancer.js'

/** Settings for routing messages between nodes and for balancing clients across them. */
export interface PeerOptions {
  /** Flow control for the commands that another node sends to local handlers. */
  readonly commandPermits: PermitGrantOptions
  readonly queryPermits: PermitGrantOptions
  /** Maximum number of commands, and of queries, queued for one link; see `PermitQueue`. */
  readonly waitingMax: number
  /** Number of unsent bytes on a link at which subscription queries are terminated. */
  readonly unsentBytesMax: number
  /** Delay before this node first polls the other nodes for their client counts. */
  readonly loadDelayMs: number
  /** Interval between polls for client counts. */
  readonly loadIntervalMs: number
  readonly balancing: BalancingOptions
}
