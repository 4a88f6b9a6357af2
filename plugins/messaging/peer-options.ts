import type { Settings } from '../../src/kernel/index.js'
import { DEFAULT_PEER_OPTIONS, type PeerOptions } from '../../src/messaging/index.js'

const PREFIX = 'axoniq.axonserver'

/** Reads the options for messages between nodes, and for balancing clients among them, from the properties. */
export function peerOptions(settings: Settings): PeerOptions {
  const permits = (kind: 'command' | 'query') => ({
    initial: settings.number(`${PREFIX}.${kind}-flow-control.initial-nr-of-permits`),
    renewal: settings.number(`${PREFIX}.${kind}-flow-control.nr-of-new-permits`),
    threshold: settings.number(`${PREFIX}.${kind}-flow-control.new-permits-threshold`)
  })
  return {
    ...DEFAULT_PEER_OPTIONS,
    commandPermits: permits('command'),
    queryPermits: permits('query'),
    loadDelayMs: settings.number(`${PREFIX}.cluster.metrics-distribute-delay`),
    loadIntervalMs: settings.number(`${PREFIX}.cluster.metrics-distribute-interval`),
    balancing: {
      enabled: settings.boolean(`${PREFIX}.cluster.auto-balancing`),
      delayMs: settings.number(`${PREFIX}.cluster.rebalance-delay`),
      intervalMs: settings.number(`${PREFIX}.cluster.rebalance-interval`),
      rateMs: settings.number(`${PREFIX}.cluster.balancing-rate`)
    }
  }
}
