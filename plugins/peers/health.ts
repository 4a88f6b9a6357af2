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
      const missing = peers.filter(({ isConnected }) => !isConnected)
      return healthOf(
        missing.map(({ node }) => disconnected(node, network.whyUnreachable(node))),
        details
      )
    }
  }
}

function disconnected(node: string, why: string | undefined): Problem {
  return {
    kind: 'nodeCutOff',
    severity: 'degraded',
    symptomOf: { node },
    title: `The connection to ${node} is down`,
    meaning: `Commands and queries cannot be routed between the clients of these two nodes${why === undefined ? '' : `. ${why}`}`,
    remedy: 'Check the network, the firewall and the TLS settings of the internal port on both nodes'
  }
}
