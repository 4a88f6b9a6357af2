import type { ClientNode, MessagingPeers } from '../messaging/index.js'
import type { Cluster } from './cluster.js'
import type { NodeDescription } from './metadata/records.js'

/** Provides the messaging layer with the nodes that the clients of each context may connect to. */
export function clientNodes(cluster: Cluster, describe: () => NodeDescription): MessagingPeers {
  return {
    contexts: () => {
      const { metadata } = cluster.admin
      const own = toClientNode(describe(), true)
      // No node records means a single node. Otherwise, a renamed node is listed under its old name until the rename is recorded.
      if (metadata.nodes.length === 0) return new Map(metadata.contexts.map(({ name }) => [name, [own]]))
      const connected = new Set(cluster.connected())
      const nodes = new Map(
        metadata.nodes.map(node => [node.name, toClientNode(node, connected.has(node.name))])
      )
      if (cluster.record !== undefined) nodes.set(cluster.record.name, own)
      return new Map(
        metadata.contexts.map(context => [
          context.name,
          cluster.router.messagingNodes(context).flatMap(name => nodes.get(name) ?? [])
        ])
      )
    },
    onChange: listener => cluster.onChange(listener)
  }
}

function toClientNode(
  { name, host, grpcPort, httpPort, tags }: NodeDescription,
  connected: boolean
): ClientNode {
  return { name, hostName: host, grpcPort, httpPort, connected, tags }
}
