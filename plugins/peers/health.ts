import type { HealthCheck } from '../../src/kernel/index.js'
import type { PeerNetwork } from './peer-network.js'

/** Creates the `peers` component of /actuator/health, which reports which other nodes are connected. */
export function peersHealth(network: PeerNetwork): HealthCheck {
  return {
    name: 'peers',
    check: () => {
      const peers = network.peers()
      const details: Record<string, unknown> = {}
      for (const { node, isConnected } of peers)
        details[`node.${node}`] = isConnected ? 'connected' : 'not connected'
      return { status: peers.every(({ isConnected }) => isConnected) ? 'UP' : 'WARN', details }
    }
  }
}
