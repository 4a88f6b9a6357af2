import { formatAddress, isSameHost } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import type { NodeDescription, NodeRecord } from '../metadata/records.js'

/**
 * Returns how this node's record must change, if at all. Throws AXONIQ-2500 if a node with peers has a new name or internal address,
 * because its peers could not reach it. A single node may change both, since containers often get a new host name on every start.
 */
export function planRecordUpdate(
  metadata: ClusterMetadata,
  recorded: NodeRecord | undefined,
  node: NodeDescription
): 'adopt' | 'describe' | undefined {
  if (!metadata.initialised) return undefined
  if (metadata.nodes.length === 0) return 'adopt'
  if (recorded === undefined) return undefined
  const isMoved =
    recorded.name !== node.name ||
    !isSameHost(recorded.internalHost, node.internalHost) ||
    recorded.internalPort !== node.internalPort
  if (isMoved && metadata.nodes.length > 1) {
    throw new ServerError(
      'AXONIQ-2500',
      `This node is registered in the cluster as ${formatNode(recorded)}, but was started as ${formatNode(node)}, so the other nodes cannot reach it. Either restore the previous values of axoniq.axonserver.name, internal-hostname, internal-domain and internal-port, or list the exact new name and address in recovery.json (see "Move nodes" in docs/operations.md); neither loses data. If a quorum of the other nodes is running, you can instead unregister ${recorded.name} there and join this node with new, empty directories; keep the old ones until it has caught up. If the quorum is permanently lost, start the node with the most events with myelin.cluster.continue-alone=${metadata.cluster} (see "A majority lost for good" in docs/operations.md)`
    )
  }
  return matchesRecord(recorded, node) ? undefined : 'describe'
}

function matchesRecord(recorded: NodeRecord, node: NodeDescription): boolean {
  const keys = Object.keys(node) as (keyof NodeDescription)[]
  return keys.every(key => JSON.stringify(recorded[key]) === JSON.stringify(node[key]))
}

function formatNode({ name, internalHost, internalPort }: NodeDescription): string {
  return `${name} at ${formatAddress(internalHost, internalPort)}`
}
