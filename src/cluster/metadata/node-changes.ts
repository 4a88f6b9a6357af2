import { removeContextGrants } from '../../access/index.js'
import { formatAddress, isSameHost } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChangeOf } from './change.js'
import {
  checkNotLastPrimary,
  checkRole,
  replaceItem,
  requireNode,
  sortedByName,
  withMember,
  withNewRevision,
  withNodeRole,
  withoutMember
} from './members.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from './names.js'
import {
  BOOTSTRAP_MEMBER_ID,
  type ContextRecord,
  type GroupRecord,
  type MetadataState,
  type NodeDescription,
  type NodeRecord,
  storesEvents
} from './records.js'
import { toRecoveredContext, withRecoveryRecord } from './recovery-changes.js'

const PORT_MAX = 65_535

/** Marks the cluster as initialised, and records its id and first node if the change includes them. */
export function initialiseMetadata(
  state: MetadataState,
  { cluster, node }: MetadataChangeOf<'initialise'>
): MetadataState {
  const initialised = { ...state, initialised: true }
  return cluster === undefined || node === undefined ? initialised : adopt(initialised, cluster, node)
}

/** Records the cluster id and the only node, unless the metadata already has node records. */
export function addMissingNodeRecord(
  state: MetadataState,
  { cluster, node }: MetadataChangeOf<'adoptNode'>
): MetadataState {
  return state.nodes.length > 0 ? state : adopt(state, cluster, node)
}

/** Creates the record of the cluster's only node. The node becomes the sole member of every group, with the id `BOOTSTRAP_MEMBER_ID`. */
function adopt(state: MetadataState, cluster: string, node: NodeDescription): MetadataState {
  const members = [{ id: BOOTSTRAP_MEMBER_ID, node: node.name, role: 'PRIMARY' as const, priority: 0 }]
  const admin: GroupRecord = { name: ADMIN_CONTEXT, members, revision: 0, changedAtMs: 0, isImplicit: true }
  return {
    ...state,
    cluster,
    nodes: [{ ...node, member: BOOTSTRAP_MEMBER_ID }],
    groups: [admin, ...state.groups.map(group => ({ ...group, members }))]
  }
}

/**
 * Adds a node to the cluster and to all requested groups in a single, idempotent change. If a known node returns with a different disk, it
 * keeps its roles but gets new member ids. It has lost the votes that it cast, and the entries that it acknowledged, under the old ids.
 */
export function registerNode(state: MetadataState, change: MetadataChangeOf<'registerNode'>): MetadataState {
  const { node, contexts, atMs } = change
  checkDescription(node)
  const existing = state.nodes.find(({ name }) => name === node.name)
  checkAddress(state, node)
  if (existing !== undefined && existing.leaving === undefined) {
    if (!isSameAddress(existing, node)) throw conflictError(existing, node)
    return existing.disk === node.disk ? state : withNewDisk(state, existing, node, atMs)
  }
  const id = state.nextMember
  const role = checkRole(change.role ?? 'PRIMARY')
  const joined =
    role === 'PRIMARY'
      ? groupNamesFor(state, contexts)
      : new Set(state.groups.map(({ name }) => name).filter(name => name !== ADMIN_CONTEXT))
  const member = { node: node.name, role, id, atMs }
  const groups = state.groups.map(group => {
    if (joined.has(group.name)) return withMember(group, member)
    // Every node replicates the `_admin` log, so each new node changes the membership of `_admin`.
    return group.name === ADMIN_CONTEXT ? withNewRevision(group, group.members, atMs) : group
  })
  const nodes = state.nodes.filter(other => other !== existing)
  return {
    ...state,
    nextMember: id + 1,
    groups,
    nodes: sortedByName([...nodes, withNodeRole({ ...node, member: id }, role)])
  }
}

/** Updates a node's record. Throws AXONIQ-2500 if the name or internal address changes, unless this is the cluster's only node. */
export function updateNodeRecord(
  state: MetadataState,
  { name, node }: MetadataChangeOf<'describeNode'>
): MetadataState {
  checkDescription(node)
  const existing = state.nodes.find(other => other.name === name) ?? requireNode(state, name)
  if (isSame(existing, node)) return state
  if ((existing.name !== node.name || !isSameAddress(existing, node)) && state.nodes.length > 1)
    throw conflictError(existing, node)
  const { member, role, leaving } = existing
  return withNode(state, existing, withNodeRole({ ...node, member, ...(leaving && { leaving }) }, role))
}

/**
 * Changes a node's name and internal address. The metadata may still list another node at the new address. This is allowed, because two
 * nodes that swap addresses record their moves one at a time.
 */
export function moveNode(
  state: MetadataState,
  { member, name, internalHost, internalPort }: MetadataChangeOf<'moveNode'>
): MetadataState {
  const existing = state.nodes.find(node => node.member === member)
  if (existing === undefined) throw new ServerError('AXONIQ-1301', `${name} is no longer in this cluster`)
  const moved = { ...existing, name, internalHost, internalPort }
  checkDescription(moved)
  const duplicate = state.nodes.find(node => node !== existing && node.name === name)
  if (duplicate !== undefined) throw conflictError(duplicate, moved)
  return withNode(state, existing, moved)
}

/** Replaces a node's record, and renames its members if its name has changed. */
function withNode(state: MetadataState, existing: NodeRecord, changed: NodeRecord): MetadataState {
  const { name } = changed
  const groups = state.groups.map(group => {
    const isAffected =
      group.name === ADMIN_CONTEXT || group.members.some(({ node }) => node === existing.name)
    if (!isAffected || name === existing.name) return group
    const members = group.members.map(other =>
      other.node === existing.name ? { ...other, node: name } : other
    )
    return withNewRevision(group, members, group.changedAtMs)
  })
  return { ...state, groups, nodes: sortedByName(replaceItem(state.nodes, existing, changed)) }
}

/** Removes a node from all groups at once. `pruneRemovedNodes` deletes its record once the removal has taken effect everywhere. */
export function unregisterNode(
  state: MetadataState,
  { name, atMs }: MetadataChangeOf<'unregisterNode'>
): MetadataState {
  const existing = requireNode(state, name)
  for (const group of state.groups) checkNotLastPrimary(group, name)
  const groups = state.groups.map(group => withoutMember(group, name, atMs))
  const revisionOf = (groupName: string) => groups.find(group => group.name === groupName)?.revision ?? 0
  const wasMember = (groupName: string) =>
    state.groups.some(
      ({ name: other, members }) => other === groupName && members.some(({ node }) => node === name)
    )
  const leaving = Object.fromEntries(
    settledRevisions(state)
      .filter(([, groupName]) => wasMember(groupName))
      .map(([contextId, groupName]) => [contextId, revisionOf(groupName)])
  )
  return pruneRemovedNodes({
    ...state,
    groups,
    nodes: replaceItem(state.nodes, existing, { ...existing, leaving })
  })
}

/**
 * Applies quorum-loss recovery of the whole cluster. Removes all other nodes, and every context that has no replica on the survivor, whose
 * role becomes PRIMARY. The cluster id changes, so a removed node that comes back belongs to a different cluster.
 */
export function recoverFromQuorumLoss(
  state: MetadataState,
  { cluster, member, node: ownName, copies = {}, recovery }: MetadataChangeOf<'continueAlone'>
): MetadataState {
  // Fall back to the name. A survivor that has just received a new id may not have the log entry that assigned the id.
  const survivor =
    state.nodes.find(node => node.member === member) ?? state.nodes.find(node => node.name === ownName)
  if (survivor === undefined)
    throw new ServerError(
      'AXONIQ-1301',
      `Node ${ownName} does not exist in this cluster. Start this node under its previous name`
    )
  const { name } = survivor
  const { leaving: _leaving, role: _role, ...staying } = survivor
  const nodes = [{ ...staying, member }]
  const nextMember = Math.max(state.nextMember, member + 1)
  const ownIn = ({ members }: GroupRecord) =>
    members.find(({ node, role }) => node === name && storesEvents(role))
  const groups = state.groups.flatMap(group => {
    const own = ownIn(group)
    const replicaIds = state.contexts
      .filter(context => context.replicationGroup === group.name)
      .flatMap(context => copies[context.group] ?? [])
    if (own === undefined && replicaIds.length === 0 && group.name !== ADMIN_CONTEXT) return []
    const id = Math.max(own?.id ?? 0, member, ...replicaIds)
    const members = [{ priority: 0, node: name, ...own, id, role: 'PRIMARY' as const }]
    return [{ ...group, members, revision: group.revision + 1 }]
  })
  const stays = ({ group, replicationGroup }: ContextRecord) =>
    group in copies ||
    state.groups.some(other => other.name === replicationGroup && ownIn(other) !== undefined)
  const contexts = state.contexts
    .filter(stays)
    .map(context => ({ ...(recovery ? toRecoveredContext(context) : context), settled: 0 }))
  const lost = state.contexts.filter(context => !stays(context))
  const access =
    state.access && lost.reduce((before, context) => removeContextGrants(before, context.name), state.access)
  const without = state.nodes.filter(node => node !== survivor).map(node => node.name)
  return {
    ...(recovery
      ? withRecoveryRecord(state, { ...recovery, node: name, without, lostCluster: state.cluster! })
      : state),
    ...(access && { access }),
    cluster,
    nextMember,
    nodes,
    groups,
    contexts,
    adminSettled: 0
  }
}

/** Deletes the records of unregistered nodes whose removal has taken effect in every group. */
export function pruneRemovedNodes(state: MetadataState): MetadataState {
  const settled = new Map(settledRevisions(state).map(([contextId, , revision]) => [contextId, revision]))
  const isSettled = ([contextId, revision]: [string, number]) =>
    (settled.get(Number(contextId)) ?? revision) >= revision
  const nodes = state.nodes.filter(
    ({ leaving }) => leaving === undefined || !Object.entries(leaving).every(isSettled)
  )
  if (nodes.length === state.nodes.length) return state
  const groups = state.groups.map(group =>
    group.name === ADMIN_CONTEXT ? withNewRevision(group, group.members, group.changedAtMs) : group
  )
  return { ...state, nodes, groups }
}

/** Returns the id, replication group and settled revision of every context, including `_admin`. */
function settledRevisions(
  state: MetadataState
): (readonly [contextId: number, group: string, settled: number])[] {
  return [
    [ADMIN_GROUP, ADMIN_CONTEXT, state.adminSettled],
    ...state.contexts.map(
      ({ contextId, replicationGroup, settled }) => [contextId, replicationGroup, settled] as const
    )
  ]
}

function withNewDisk(
  state: MetadataState,
  existing: NodeRecord,
  node: NodeDescription,
  atMs: number
): MetadataState {
  const id = state.nextMember
  const groups = state.groups.map(group => {
    const member = group.members.find(other => other.node === node.name)
    if (member !== undefined)
      return withNewRevision(group, replaceItem(group.members, member, { ...member, id }), atMs)
    return group.name === ADMIN_CONTEXT ? withNewRevision(group, group.members, atMs) : group
  })
  return {
    ...state,
    nextMember: id + 1,
    groups,
    nodes: replaceItem(state.nodes, existing, withNodeRole({ ...node, member: id }, existing.role))
  }
}

/** Returns the names of the replication groups of these contexts. Throws AXONIQ-1302 if a context does not exist. */
function groupNamesFor(state: MetadataState, contexts: 'all' | readonly string[]): ReadonlySet<string> {
  if (contexts === 'all') return new Set(state.groups.map(({ name }) => name))
  return new Set(
    contexts.map(name => {
      if (name === ADMIN_CONTEXT) return name
      const context = state.contexts.find(other => other.name === name)
      if (context !== undefined) return context.replicationGroup
      throw new ServerError('AXONIQ-1302', `The node cannot join context ${name}, which does not exist`)
    })
  )
}

/** Validates a node description received as JSON. An invalid address must never be stored, because all nodes would try to connect to it. */
function checkDescription({ name, host, internalHost, internalPort }: NodeDescription): void {
  const areNames = [name, host, internalHost].every(text => typeof text === 'string' && text !== '')
  if (areNames && Number.isInteger(internalPort) && internalPort >= 0 && internalPort <= PORT_MAX) return
  throw new ServerError(
    'AXONIQ-2502',
    `${name} at ${internalHost}:${internalPort} is not a valid node address. The node name and host names must not be empty, and the port must be between 0 and ${PORT_MAX}`
  )
}

function checkAddress(state: MetadataState, node: NodeDescription): void {
  const other = state.nodes.find(
    existing => existing.name !== node.name && existing.leaving === undefined && isSameAddress(existing, node)
  )
  if (other !== undefined) throw conflictError(other, node)
}

type InternalAddress = Pick<NodeDescription, 'internalHost' | 'internalPort'>

/** Returns whether two nodes have the same internal host and port. */
export function isSameAddress(one: InternalAddress, other: InternalAddress): boolean {
  return isSameHost(one.internalHost, other.internalHost) && one.internalPort === other.internalPort
}

function isSame(existing: NodeRecord, node: NodeDescription): boolean {
  const { member: _member, role: _role, leaving: _leaving, ...described } = existing
  return JSON.stringify(described) === JSON.stringify(node)
}

function conflictError(existing: NodeDescription, node: NodeDescription): ServerError {
  return new ServerError(
    'AXONIQ-2500',
    `${node.name} at ${formatAddress(node.internalHost, node.internalPort)} conflicts with ${existing.name} at ${formatAddress(existing.internalHost, existing.internalPort)}, which is already in this cluster. Every node needs a unique name (axoniq.axonserver.name) and a unique internal address`
  )
}
