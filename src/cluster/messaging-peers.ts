import type { ServingNodesProvider } from '../messaging/index.js'
import type { Cluster } from './cluster.js'
import { toNodeInfo } from './metadata/records.js'

/** Tells the messaging layer which nodes a client may connect to, for each context. */
export function createMessagingPeers(cluster: Cluster): ServingNodesProvider {
  return {
    contexts: () => {
      const { metadata } = cluster.admin
      const own = toNodeInfo(cluster.options.describe(), true)
      // A standalone node may have no record. In a cluster, a renamed node is listed under its old name until the rename is recorded.
      if (metadata.nodes.length === 0) return new Map(metadata.contexts.map(({ name }) => [name, [own]]))
      const connected = new Set(cluster.connected())
      const nodes = new Map(
        metadata.nodes.map(node => [node.name, toNodeInfo(node, connected.has(node.name))])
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
