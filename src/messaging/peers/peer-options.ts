import { defaultBoolean, defaultNumber } from '../../kernel/index.js'
import type { PermitGrantOptions } from '../flow/permit-grant.js'
import type { BalancingOptions } from '../placement/client-balancer.js'

/** How nodes use the handlers of each other, and balance their clients. */
export interface PeerOptions {
  /** Permits for commands that another node may send to handlers here. */
  readonly commandPermits: PermitGrantOptions
  readonly queryPermits: PermitGrantOptions
  /** Messages of one kind that may wait for a node, see PermitQueue. */
  readonly waitingMax: number
  /** Unsent bytes in the connection to a node at which subscription queries are ended. */
  readonly unsentBytesMax: number
  /** Pause before nodes first ask each other for the number of their clients. */
  readonly loadDelayMs: number
  /** How often they ask. */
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
