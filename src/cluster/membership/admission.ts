import { formatAddress, formatList, reasonOf } from '../../kernel/index.js'
import type { RefusalLog } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import {
  CLUSTER_PROTOCOL,
  type JoinAnswer,
  type JoinCall,
  type RejoinAnswer,
  type RejoinCall
} from '../rpc/protocol.js'

export interface AdmissionOptions {
  readonly admin: AdminGroup
  readonly changes: MetadataWriter
  readonly now: () => number
  /** Resolves when this node has applied all committed changes of the metadata. */
  readonly caughtUp: () => Promise<unknown>
  /** This node is on its way into a cluster, and needs no command for that. */
  readonly isForming: () => boolean
  readonly refusals: Pick<RefusalLog, 'refused'>
}

/** Admits a node that wants to join. Any node of the cluster can do it. */
export class Admission {
  constructor(private readonly options: AdmissionOptions) {}

  async admit(call: JoinCall): Promise<JoinAnswer> {
    try {
      return await admit(call, this.options)
    } catch (error) {
      // Nodes that are started together ask too early, which is no reason for a warning.
      if (this.options.isForming()) throw error
      const { name, internalHost, internalPort } = call.node
      const place = formatAddress(internalHost, internalPort)
      const code = error instanceof ServerError ? error.code : ''
      this.options.refusals.refused(`${name} ${place} ${code}`, {
        node: name,
        place,
        reason: reasonOf(error)
      })
      throw error
    }
  }

  /** Gives a member with a new journal new ids in its old roles. A node that was removed does not get back in this way. */
  async readmit({ node, member, rulesMax = 1 }: RejoinCall): Promise<RejoinAnswer> {
    const { metadata, isJournalLost } = this.options.admin
    if (isJournalLost) throw new ServerError('AXONIQ-2100', 'it has lost its journal, too')
    if (metadata.hasRemoved(node.name, member)) return { member: null }
    if (!metadata.nodes.some(({ name, leaving }) => name === node.name && leaving === undefined))
      throw new ServerError('AXONIQ-2307', `it does not know ${node.name} as a member`)
    const answer = await admit({ protocol: CLUSTER_PROTOCOL, rulesMax, node, contexts: [] }, this.options)
    return { member: answer.member }
  }
}

async function admit(
  { protocol, rulesMax = 1, node, contexts, cluster: itsCluster, isAutomatic }: JoinCall,
  { admin, changes, now, caughtUp, isForming }: AdmissionOptions
): Promise<JoinAnswer> {
  const { cluster, initialised } = admin.metadata
  if (!initialised || cluster === undefined)
    throw new ServerError(
      'AXONIQ-2502',
      isForming()
        ? 'That node is still forming or joining its cluster: try again in a moment'
        : 'That node is in no cluster itself. Initialise it first (myelin init-cluster), or name another one'
    )
  if (protocol !== CLUSTER_PROTOCOL)
    throw new ServerError(
      'AXONIQ-2502',
      `The node speaks version ${protocol} of the protocol between nodes, and this cluster ${CLUSTER_PROTOCOL}: install the same version on all`
    )
  if (rulesMax < admin.featureVersion)
    throw new ServerError(
      'AXONIQ-2502',
      `${node.name} runs an earlier version of Myelin, which cannot read the configuration of this cluster: install the version of the other nodes`
    )
  if (itsCluster !== undefined && itsCluster !== cluster)
    throw new ServerError(
      'AXONIQ-2306',
      `${node.name} belongs to another cluster, and event stores are never merged. To let it join this one, start it with new, empty directories. Keep the old ones, which may hold the only copy of its events`
    )
  const isReplaced = admin.metadata.nodes.some(({ name, disk }) => name === node.name && disk !== node.disk)
  if (itsCluster === undefined && isAutomatic && isReplaced) {
    await caughtUp()
    refuseEmptySecondary(admin.metadata, node.name)
  }
  // This node must have applied the registration: an older record has an id that was removed, or whose votes the node has lost.
  if (
    itsCluster === undefined &&
    !(await changes.sendUntilApplied({ kind: 'registerNode', node, contexts, atMs: now() }))
  )
    throw new ServerError(
      'AXONIQ-2307',
      `${node.name} is admitted, and this node does not know its new id yet: repeat this in a moment`
    )
  const { nodes } = admin.metadata
  const record = nodes.find(({ name, leaving }) => name === node.name && leaving === undefined)
  if (record === undefined)
    throw new ServerError(
      'AXONIQ-2307',
      `${node.name} has been removed from this cluster, and is still leaving it: repeat this in a moment`
    )
  const others = nodes.filter(other => other !== record)
  return {
    cluster,
    member: record.member,
    nodes: Object.fromEntries(
      others.map(({ name, internalHost, internalPort }) => [name, { host: internalHost, port: internalPort }])
    )
  }
}

/**
 * A bare mount point looks like a new disk. Primaries would offload to it, and mounting the volume would then hide the only copy of those
 * events. Only an operator can tell the two apart (ADR 25).
 */
function refuseEmptySecondary(metadata: ClusterMetadata, name: string): void {
  const contexts = metadata.contexts
    .filter(context =>
      metadata.membersOf(context).some(({ node, role }) => node === name && role === 'SECONDARY')
    )
    .map(context => context.name)
  if (contexts.length > 0)
    throw new ServerError(
      'AXONIQ-2502',
      `${name} is a SECONDARY of ${formatList(contexts)} and has started without its data, so it does not join by itself. If a volume is not mounted, mount it and restart ${name}. If the data is lost, let it join with "myelin register-node"`
    )
}
