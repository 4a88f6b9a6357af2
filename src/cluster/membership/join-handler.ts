import { formatAddress, formatList, reasonOf } from '../../kernel/index.js'
import { RefusalLog } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { formerRoleOf } from '../metadata/former-members.js'
import { checkRole } from '../metadata/members.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { peerAddresses } from '../metadata/records.js'
import { PEER_FEATURE_VERSION_MIN, RESTORE_FEATURE_VERSION } from '../metadata/schema.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import {
  CLUSTER_PROTOCOL_VERSION,
  type JoinRequest,
  type JoinResponse,
  type RejoinRequest,
  type RejoinResponse
} from '../rpc/protocol.js'

export interface JoinHandlerOptions extends ClusterDeps {
  readonly changes: MetadataWriter
}

/** Handles requests to join the cluster. Any member can admit a node. */
export class JoinHandler {
  readonly #refusals: RefusalLog

  constructor(private readonly options: JoinHandlerOptions) {
    this.#refusals = new RefusalLog(options.log, options.clock, "rejected a node's request to join")
  }

  /** Registers the calling node, and returns its member id and peers. Rejects with a `ServerError` if the node cannot join. */
  async admit(request: JoinRequest): Promise<JoinResponse> {
    try {
      return await admit(request, this.options)
    } catch (error) {
      // When nodes start together, join requests routinely arrive too early. Do not log a warning for those.
      if (isForming(this.options)) throw error
      const { name, internalHost, internalPort } = request.node
      const address = formatAddress(internalHost, internalPort)
      const code = error instanceof ServerError ? error.code : ''
      this.#refusals.refused(`${name} ${address} ${code}`, {
        name,
        address,
        reason: reasonOf(error)
      })
      throw error
    }
  }

  /** Assigns new member ids to a node that has lost its journal. The node keeps its roles. A removed node cannot rejoin this way. */
  async readmit({ node, member, rulesMax = 1 }: RejoinRequest): Promise<RejoinResponse> {
    const { metadata, isJournalLost } = this.options.admin
    if (isJournalLost) throw new ServerError('AXONIQ-2100', 'that node has also lost its journal')
    if (metadata.wasNodeRemoved(node.name, member)) return { member: null }
    if (!metadata.nodes.some(({ name, leaving }) => name === node.name && leaving === undefined))
      throw new ServerError('AXONIQ-2307', `that node does not list ${node.name} as a member`)
    const response = await admit(
      { protocol: CLUSTER_PROTOCOL_VERSION, rulesMax, node, contexts: [] },
      this.options
    )
    return { member: response.member }
  }
}

/** Returns whether this node is itself still bootstrapping or joining a cluster automatically. */
function isForming({ admin, formsByItself = false }: JoinHandlerOptions): boolean {
  if (admin.metadata.initialised) return false
  const { isOpen, membershipState } = admin
  return !isOpen || membershipState?.kind === 'joining' || (formsByItself && membershipState === undefined)
}

async function admit(
  { protocol, rulesMax = 1, node, contexts, role, cluster: callerCluster, isAutomatic }: JoinRequest,
  options: JoinHandlerOptions
): Promise<JoinResponse> {
  const { admin, changes, sequencer, clock } = options
  const { cluster, initialised } = admin.metadata
  if (!initialised || cluster === undefined)
    throw new ServerError(
      'AXONIQ-2502',
      isForming(options)
        ? 'The target node is still bootstrapping or joining its cluster. Try again shortly'
        : 'The target node is not in a cluster. Initialise it first (myelin init-cluster), or specify a different node'
    )
  if (protocol !== CLUSTER_PROTOCOL_VERSION)
    throw new ServerError(
      'AXONIQ-2502',
      `The node uses cluster protocol version ${protocol}, but this cluster uses version ${CLUSTER_PROTOCOL_VERSION}. Install the same version on all nodes`
    )
  const versionMin = admin.metadata.snapshot().restore ? RESTORE_FEATURE_VERSION : PEER_FEATURE_VERSION_MIN
  if (rulesMax < Math.max(admin.featureVersion, versionMin))
    throw new ServerError(
      'AXONIQ-2502',
      `${node.name} runs an earlier version of Myelin that cannot read this cluster's configuration. Upgrade it to the version of the other nodes, one release at a time`
    )
  if (callerCluster !== undefined && callerCluster !== cluster)
    throw new ServerError(
      'AXONIQ-2306',
      `${node.name} belongs to another cluster, and event stores are never merged. To join this cluster, start the node with new, empty directories. Keep the old ones, because they may hold the only copy of its events`
    )
  // An automatic join asks for the role in the node's properties, which is out of date if an operator has changed the role since.
  if (role !== undefined && !isAutomatic) rejectOtherRole(admin.metadata, node.name, checkRole(role))
  const isReplaced = admin.metadata.nodes.some(({ name, disk }) => name === node.name && disk !== node.disk)
  if (callerCluster === undefined && isAutomatic && isReplaced) {
    await sequencer.readBarrier?.(ADMIN_GROUP)
    rejectEmptySecondary(admin.metadata, node.name)
  }
  const ownRole = role !== undefined && role !== 'PRIMARY' && { role }
  // Wait until this node has applied the registration. Until then, the caller's record may hold an old id that must not be used again: the
  // id was removed, or its votes were lost.
  if (
    callerCluster === undefined &&
    !(await changes.sendUntilApplied({ kind: 'registerNode', node, contexts, ...ownRole, atMs: clock.now() }))
  )
    throw new ServerError(
      'AXONIQ-2307',
      `${node.name} has been admitted, but this node has not learned its new member id yet. Try again shortly`
    )
  const { nodes } = admin.metadata
  const record = nodes.find(({ name, leaving }) => name === node.name && leaving === undefined)
  if (record === undefined)
    throw new ServerError(
      'AXONIQ-2307',
      `${node.name} was removed from this cluster and has not finished leaving it. Try again shortly`
    )
  return { cluster, member: record.member, nodes: peerAddresses(nodes.filter(other => other !== record)) }
}

/** A node that is registered again keeps its role, even after a restore, so a request for another one must not appear to succeed. */
function rejectOtherRole(metadata: ClusterMetadata, name: string, requested: string): void {
  const known = metadata.nodes.find(node => node.name === name && node.leaving === undefined)
  const role = known ? (known.role ?? 'PRIMARY') : formerRoleOf(metadata.snapshot(), name)
  if (role !== undefined && role !== requested)
    throw new ServerError(
      'AXONIQ-2311',
      `${name} is already registered with the role ${role}. Nothing was changed. Register it without a role, and change the role with "myelin set-node-role -n ${name} -r ${requested}"`
    )
}

/**
 * Rejects the automatic rejoin of an empty SECONDARY, whose volume may simply not be mounted. Primaries would offload events to the bare
 * mount point, and mounting the volume later would hide the only copy of those events. Only an operator can tell an unmounted volume from a
 * new disk (ADR 25).
 */
function rejectEmptySecondary(metadata: ClusterMetadata, name: string): void {
  const contexts = metadata.contexts
    .filter(context =>
      metadata.membersOf(context).some(({ node, role }) => node === name && role === 'SECONDARY')
    )
    .map(context => context.name)
  if (contexts.length > 0)
    throw new ServerError(
      'AXONIQ-2502',
      `${name} is a SECONDARY of ${formatList(contexts)} and has started without its data, so it will not rejoin automatically. If a volume is not mounted, mount it and restart ${name}. If the data is lost, rejoin the node with the register-node command that the status of the cluster shows`
    )
}
