import { formatAddress, isSameHost } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import type { NodeDescription, NodeRecord } from '../metadata/records.js'

/**
 * How the record of this node in `_admin` has to change, if at all. Throws if a node with peers has a new name or internal address,
 * because the other nodes could not find it. A node without peers may change both: a container often has a new host name at each start.
 */
export function identityChange(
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
      `This node is in the cluster as ${place(recorded)}, and was started as ${place(node)}, where the other nodes do not look for it. Set axoniq.axonserver.name, internal-hostname, internal-domain and internal-port as they were, or state exactly the new name and address in recovery.json ("Move nodes" in docs/operations.md): both lose nothing. If a majority of the other nodes runs, you can instead unregister ${recorded.name} there, and then let this node join with new, empty directories; keep the old ones until it has caught up. As the last resort, start the node with the most events with myelin.cluster.continue-alone=${metadata.cluster}: see "A majority lost for good" in docs/operations.md`
    )
  }
  return describes(recorded, node) ? undefined : 'describe'
}

function describes(recorded: NodeRecord, node: NodeDescription): boolean {
  const keys = Object.keys(node) as (keyof NodeDescription)[]
  return keys.every(key => JSON.stringify(recorded[key]) === JSON.stringify(node[key]))
}

function place({ name, internalHost, internalPort }: NodeDescription): string {
  return `${name} at ${formatAddress(internalHost, internalPort)}`
}
