import { defaultBoolean, defaultNumber } from '../../kernel/index.js'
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
  /** Interval between those polls. */
  readonly loadIntervalMs: number
  readonly balancing: BalancingOptions
}

export const DEFAULT_PEER_OPTIONS: PeerOptions = {
  commandPermits: {
    initial: defaultNumber('axoniq.axonserver.command-flow-control.initial-nr-of-permits'),
    renewal: defaultNumber('axoniq.axonserver.command-flow-control.nr-of-new-permits'),
    threshold: defaultNumber('axoniq.axonserver.command-flow-control.new-permits-threshold')
  },
  queryPermits: {
    initial: defaultNumber('axoniq.axonserver.query-flow-control.initial-nr-of-permits'),
    renewal: defaultNumber('axoniq.axonserver.query-flow-control.nr-of-new-permits'),
    threshold: defaultNumber('axoniq.axonserver.query-flow-control.new-permits-threshold')
  },
  waitingMax: 10_000,
  unsentBytesMax: 32 * 1024 * 1024,
  loadDelayMs: defaultNumber('axoniq.axonserver.cluster.metrics-distribute-delay'),
  loadIntervalMs: defaultNumber('axoniq.axonserver.cluster.metrics-distribute-interval'),
  balancing: {
    enabled: defaultBoolean('axoniq.axonserver.cluster.auto-balancing'),
    delayMs: defaultNumber('axoniq.axonserver.cluster.rebalance-delay'),
    intervalMs: defaultNumber('axoniq.axonserver.cluster.rebalance-interval'),
    rateMs: defaultNumber('axoniq.axonserver.cluster.balancing-rate')
  }
}
