import { type AccessState, applyAccessChange, EMPTY_ACCESS_STATE } from '../../access/index.js'
import type { Member } from '../../consensus/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChange, MetadataChangeOf } from './change.js'
import {
  convertContext,
  createContext,
  deleteContext,
  forgetProcessor,
  purgeContext,
  saveProcessors,
  setAutoBalancing,
  setPlugins,
  updateContext
} from './context-changes.js'
import { type ContextIdentity, deletedBy, identityOf, withDeletions } from './deletions.js'
import { registerInRestoredCluster, withoutPlannedNode } from './former-members.js'
import { createGroup, deleteGroup, removeMember, setMember, setNodeRole } from './group-changes.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from './names.js'
import {
  addMissingNodeRecord,
  initialiseMetadata,
  moveNode,
  pruneRemovedNodes,
  recoverFromQuorumLoss,
  registerNode,
  unregisterNode,
  updateNodeRecord
} from './node-changes.js'
import {
  type ContextRecord,
  type DeletionRecord,
  EMPTY_STATE,
  type GroupRecord,
  type MetadataState,
  type NodeRecord,
  type RecoveryRecord
} from './records.js'
import { recoverContexts } from './recovery-changes.js'
import { beginSwitchOver, exchangeNames, finishSwitchOver } from './switch-over-changes.js'
import { applyTemplate, assignPlannedRoles } from './template-changes.js'

const NO_GROUP: GroupRecord = { name: '', members: [], revision: 0, changedAtMs: 0, isImplicit: false }
const NO_DELETIONS: readonly DeletionRecord[] = []
const findContext = lookupBy('name')
const findGroup = lookupBy('name')
const findByContextId = lookupBy('contextId')

/** The desired state of the cluster, as a deterministic state machine over the committed entries of the `_admin` log. */
export class ClusterMetadata {
  #state: MetadataState
  /** The deletions that this process has applied, but that are not in the state because an older node had to apply them too. */
  #unrecorded: readonly DeletionRecord[] = []

  /** Restores the metadata from a checkpointed `snapshot()`, possibly from an earlier release. Without a snapshot, it starts empty. */
  constructor(restored?: unknown) {
    this.#state =
      restored === undefined ? EMPTY_STATE : upgradeLegacyState(restored as Partial<MetadataState>)
  }

  get initialised(): boolean {
    return this.#state.initialised
  }

  get cluster(): string | undefined {
    return this.#state.cluster
  }

  /** All nodes, including those that are being removed. */
  get nodes(): readonly NodeRecord[] {
    return this.#state.nodes
  }

  get groups(): readonly GroupRecord[] {
    return this.#state.groups
  }

  /** All contexts except `_admin`, sorted by name. */
  get contexts(): readonly ContextRecord[] {
    return this.#state.contexts
  }

  /** The applications and users. Returns the same object until an application or user changes. */
  get access(): AccessState {
    return this.#state.access ?? EMPTY_ACCESS_STATE
  }

  get recoveries(): readonly RecoveryRecord[] {
    return this.#state.recoveries ?? []
  }

  /** `_admin`, represented as a context record. */
  get admin(): ContextRecord {
    return {
      name: ADMIN_CONTEXT,
      contextId: ADMIN_GROUP,
      group: ADMIN_GROUP,
      directory: '',
      replicationGroup: ADMIN_CONTEXT,
      metaData: this.#state.adminMetaData ?? {},
      settled: this.#state.adminSettled
    }
  }

  find(name: string): ContextRecord | undefined {
    return findContext(this.#state.contexts, name)
  }

  findById(contextId: number): ContextRecord | undefined {
    return findByContextId(this.#state.contexts, contextId)
  }

  /** Returns whether this is the cluster's id, or was until a quorum-loss recovery, which retains the contexts. */
  hasHadClusterId(id: string | undefined): boolean {
    return id !== undefined && (id === this.cluster || this.recoveries.some(one => one.lostCluster === id))
  }

  /** Returns whether this very context exists, and not merely one with its id or name. */
  has(context: ContextIdentity): boolean {
    const record = this.findById(context.contextId)
    return record !== undefined && identityOf(record) === identityOf(context)
  }

  /** Returns whether this context id has been assigned. An unassigned id comes from a change that this node has not applied yet. */
  hasAssignedContextId(contextId: number): boolean {
    return contextId < this.#state.nextId
  }

  /**
   * Returns what an operator has requested for this member's replica: to erase it or to preserve it. Returns undefined if no request is
   * known. The absence of a context is not a request (ADR 55).
   */
  dispositionOf(context: ContextIdentity, member: number | undefined): 'erase' | 'preserve' | undefined {
    if (this.isPreserved(context.contextId, member)) return 'preserve'
    return this.deletionOf(context.contextId)?.identity === identityOf(context) ? 'erase' : undefined
  }

  /** Returns whether an operator has requested that this member's replica be preserved. */
  isPreserved(contextId: number, member: number | undefined): boolean {
    const { preservedIds = [], preservedMembers = [] } = this.#state
    const record = this.findById(contextId)
    if (record !== undefined) return this.groupOf(record).preserving?.some(id => id === member) ?? false
    return (
      preservedIds.includes(contextId) ||
      preservedMembers.some(one => one.contextId === contextId && one.members.some(id => id === member))
    )
  }

  /** Returns the known deletion of a context with this id, if any. */
  deletionOf(contextId: number): DeletionRecord | undefined {
    return (
      findByContextId(this.#state.deletions ?? NO_DELETIONS, contextId) ??
      findByContextId(this.#unrecorded, contextId)
    )
  }

  /** Returns whether this metadata cannot have evolved from `earlier`, because it has forgotten or reissued an id, or undone a deletion. */
  contradicts(earlier: ClusterMetadata): boolean {
    const { nextId, nextMember, contexts } = earlier.snapshot()
    const isReissued = (context: ContextRecord) =>
      (this.deletionOf(context.contextId)?.identity ?? identityOf(context)) !== identityOf(context)
    return (
      this.#state.nextId < nextId ||
      this.#state.nextMember < nextMember ||
      contexts.some(isReissued) ||
      this.contexts.some(context => context.contextId < nextId && !earlier.has(context))
    )
  }

  /** Returns whether every application and user of `earlier` still exists, with the same token or password. */
  hasCredentialsOf(earlier: ClusterMetadata): boolean {
    const credentials = ({ access: { applications, users } }: ClusterMetadata) => [
      ...applications.map(({ name, tokenHash }) => JSON.stringify([name, tokenHash])),
      ...users.map(({ name, password }) => JSON.stringify([name, password]))
    ]
    const own = new Set(credentials(this))
    return credentials(earlier).every(credential => own.has(credential))
  }

  /**
   * Returns whether a context with this name has ever existed. If `directory` is given, it must match too. Callers check this before
   * trusting the context id in a directory label or quarantine entry. After a journal loss, a node's metadata may be older than its event
   * files, so the same id may have been assigned twice.
   */
  hasEverHad(name: string, directory?: string): boolean {
    if (this.#state.renamedDirectories?.some(renamed => renamed.directory === directory)) return true
    const generations = Object.hasOwn(this.#state.generations, name) ? this.#state.generations[name]! : 0
    const generation = Number(/\.(\d+)$/.exec(directory ?? '')?.[1] ?? 1)
    return generation <= generations
  }

  groupOf({ replicationGroup }: Pick<ContextRecord, 'replicationGroup'>): GroupRecord {
    return findGroup(this.#state.groups, replicationGroup) ?? NO_GROUP
  }

  /** Returns the desired members of a context's Raft group. For `_admin` this includes every node, because all nodes replicate its log. */
  membersOf(context: ContextRecord): readonly Member[] {
    const { members } = this.groupOf(context)
    if (context.group !== ADMIN_GROUP) return members
    const others = this.#state.nodes.filter(node => !members.some(member => member.node === node.name))
    return [
      ...members,
      ...others.map(({ name, member }) => ({
        id: member,
        node: name,
        role: 'PASSIVE_BACKUP' as const,
        priority: 0
      }))
    ]
  }

  /** Returns whether this member id has been assigned. An unassigned id comes from a change that this node has not applied yet. */
  hasAssignedId(member: number): boolean {
    return member < this.#state.nextMember
  }

  /** Returns whether this member id has been assigned, and no membership change is pending in any context that it belongs to. */
  areRolesSettled(member: number): boolean {
    if (!this.hasAssignedId(member)) return false
    return [this.admin, ...this.contexts].every(context => {
      const { revision, members } = this.groupOf(context)
      return context.settled >= revision || !members.some(({ id }) => id === member)
    })
  }

  /** Returns whether the node was registered with this id and later removed. The node need not have become a Raft member of `_admin`. */
  wasNodeRemoved(name: string, id: number): boolean {
    // `hasAssignedId` is always true for the bootstrap member's id, even on a node that has no metadata yet.
    if (this.nodes.length === 0) return false
    return this.hasAssignedId(id) && !this.nodes.some(node => node.member === id || node.name === name)
  }

  snapshot(): MetadataState {
    return this.#state
  }

  /** Validates a change against the current state without applying it. Returns the error that `apply` would return, if any. */
  check(change: MetadataChange): ServerError | undefined {
    const next = tryChange(this.#state, change)
    return next instanceof ServerError ? next : undefined
  }

  /** Applies a change. If it is invalid, returns the error and leaves the state unchanged. */
  apply(change: MetadataChange): ServerError | undefined {
    const next = tryChange(this.#state, change)
    if (next instanceof ServerError) return next
    const deleted = deletedBy(change, this.#state, next)
    const isRecorded = 'isRecorded' in change
    this.#state = isRecorded ? { ...next, deletions: withDeletions(next.deletions ?? [], deleted) } : next
    if (!isRecorded && deleted.length > 0) this.#unrecorded = withDeletions(this.#unrecorded, deleted)
    return undefined
  }
}

function tryChange(state: MetadataState, change: MetadataChange): MetadataState | ServerError {
  try {
    return applyChange(state, change)
  } catch (error) {
    if (error instanceof ServerError) return error
    throw error
  }
}

/** Returns the state after `change`. Throws a `ServerError` if the change is invalid. */
function applyChange(state: MetadataState, change: MetadataChange): MetadataState {
  switch (change.kind) {
    case 'initialise':
      return state.initialised ? state : withInitialContexts(initialiseMetadata(state, change), change)
    case 'applyTemplate':
      return state.initialised ? state : applyTemplate(state, change)
    case 'adoptNode':
      return addMissingNodeRecord(state, change)
    case 'registerNode':
      return state.restore
        ? registerInRestoredCluster(state, change)
        : assignPlannedRoles(registerNode(state, change), change)
    case 'setNodeRole':
      return setNodeRole(state, change)
    case 'describeNode':
      return updateNodeRecord(state, change)
    case 'moveNode':
      return moveNode(state, change)
    case 'unregisterNode':
      return unregisterNode(state, change)
    case 'unregisterPlannedNode':
      return withoutPlannedNode(state, change.name)
    case 'confirmRestore':
      return state.restore
        ? { ...state, restore: { groups: state.restore.groups, isPartial: state.restore.isPartial } }
        : state
    case 'createGroup':
      return createGroup(state, change)
    case 'deleteGroup':
      return pruneRemovedNodes(deleteGroup(state, change))
    case 'setMember':
      return setMember(state, change)
    case 'removeMember':
      return removeMember(state, change)
    case 'createContext':
      return createContext(state, change)
    case 'convertContext':
      return convertContext(state, change)
    case 'updateContext':
      return updateContext(state, change)
    case 'updateAdminContext':
      return { ...state, adminMetaData: { ...state.adminMetaData, ...change.metaData } }
    case 'deleteContext':
      return pruneRemovedNodes(deleteContext(state, change))
    case 'purgeContext':
      return pruneRemovedNodes(purgeContext(state, change))
    case 'beginSwitchOver':
      return beginSwitchOver(state, change)
    case 'exchangeNames':
      return exchangeNames(state, change)
    case 'finishSwitchOver':
      return finishSwitchOver(state, change)
    case 'saveProcessors':
      return saveProcessors(state, change)
    case 'forgetProcessor':
      return forgetProcessor(state, change)
    case 'balanceProcessor':
      return setAutoBalancing(state, change)
    case 'setPlugins':
      return setPlugins(state, change)
    case 'access': {
      const hasContext = (name: string) =>
        name === ADMIN_CONTEXT || state.contexts.some(context => context.name === name)
      return {
        ...state,
        access: applyAccessChange(state.access ?? EMPTY_ACCESS_STATE, change.change, hasContext)
      }
    }
    case 'continueAlone':
      return recoverFromQuorumLoss(state, change)
    case 'continueContexts':
      return recoverContexts(state, change)
    case 'settled':
      return settle(state, new Map(change.revisions))
    default:
      // The change may come from a later release. Falling through would replace the metadata with undefined.
      throw new ServerError(
        'AXONIQ-2502',
        `This version does not support the configuration change ${(change as { kind: unknown }).kind}. Install the same version on all nodes`
      )
  }
}

function withInitialContexts(
  state: MetadataState,
  { contexts = [], dcbContexts = [] }: MetadataChangeOf<'initialise'>
): MetadataState {
  return contexts.reduce(
    (before, name) =>
      createContext(before, {
        kind: 'createContext',
        name,
        replicationGroup: name,
        metaData: {},
        dcb: dcbContexts.includes(name)
      }),
    state
  )
}

function settle(state: MetadataState, revisions: ReadonlyMap<number, number>): MetadataState {
  const latest = ({ contextId, settled }: ContextRecord) => Math.max(settled, revisions.get(contextId) ?? 0)
  const contexts = state.contexts.map(context =>
    latest(context) === context.settled ? context : { ...context, settled: latest(context) }
  )
  const adminSettled = Math.max(state.adminSettled, revisions.get(ADMIN_GROUP) ?? 0)
  return pruneRemovedNodes({ ...state, contexts, adminSettled })
}

/** Converts a checkpoint without node and group records, which predates clustering. The node is every group's only member. */
function upgradeLegacyState(restored: Partial<MetadataState>): MetadataState {
  const state = { ...EMPTY_STATE, ...restored }
  if (restored.groups !== undefined) return state
  const names = [...new Set(state.contexts.map(({ replicationGroup }) => replicationGroup))]
  return {
    ...state,
    contexts: state.contexts.map(context => ({ ...context, settled: 0 })),
    groups: names.map(name => ({ ...NO_GROUP, name, isImplicit: true }))
  }
}

/** Creates a function that finds an item in an immutable list by the field `key`. Each list is indexed on first use, for O(1) lookups. */
function lookupBy<Key extends string>(key: Key) {
  const indexes = new WeakMap<object, ReadonlyMap<unknown, unknown>>()
  // Every call looks up its context several times.
  let last: { records: object; value: unknown; found: unknown } | undefined
  return <T extends Record<Key, unknown>>(records: readonly T[], value: T[Key]) => {
    if (last?.records !== records || last.value !== value) {
      const index = indexes.getOrInsertComputed(
        records,
        () => new Map(records.map(record => [record[key], record]))
      )
      last = { records, value, found: index.get(value) }
    }
    return last.found as T | undefined
  }
}
