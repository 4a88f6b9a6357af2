import { type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import type { PeerNetwork } from './peer-network.js'

/** Creates the `peers` component of /actuator/health, which reports which other nodes are connected. */
export function peersHealth(network: PeerNetwork): HealthCheck {
  return {
    name: 'peers',
    check: () => {
      const peers = network.peers().filter(({ node, isConnected }) => isConnected || network.isMember(node))
      const details: Record<string, unknown> = {}
      for (const { node, isConnected } of peers)
        details[`node.${node}`] = isConnected ? 'connected' : 'not connected'
      return healthOf(peers.filter(({ isConnected }) => !isConnected).map(disconnected), details)
    }
  }
}

function disconnected({ node }: { readonly node: string }): Problem {
  return {
    kind: 'nodeCutOff',
    severity: 'degraded',
    symptomOf: { node },
    title: `The connection to ${node} is down`,
    meaning: 'Commands and queries cannot be routed between the clients of these two nodes',
    remedy: 'Check the network, the firewall and the TLS settings of the internal port on both nodes'
  }
}
