import { type AccessState, applyAccessChange, EMPTY_ACCESS_STATE } from '../../access/index.js'
import type { Member } from '../../consensus/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChange } from './change.js'
import {
  balanceProcessor,
  convertContext,
  createContext,
  deleteContext,
  purgeContext,
  updateContext
} from './context-changes.js'
import { findByName } from './find-by-name.js'
import { createGroup, deleteGroup, removeMember, setMember } from './group-changes.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from './names.js'
import {
  adoptNode,
  continueAlone,
  describeNode,
  forgetLeavers,
  initialise,
  moveNode,
  registerNode,
  unregisterNode
} from './node-changes.js'
import {
  type ContextRecord,
  EMPTY_STATE,
  type GroupRecord,
  type MetadataState,
  type NodeRecord,
  type Recovery
} from './records.js'
import { continueContexts } from './recovery-changes.js'
import { applyTemplate, takePlannedRoles } from './template-changes.js'

const NO_GROUP: GroupRecord = { name: '', members: [], revision: 0, changedAtMs: 0, isImplicit: false }

/** The desired configuration of the cluster. Deterministic: only committed entries of `_admin` change it. */
export class ClusterMetadata {
  #state: MetadataState

  /** `restored`: the `snapshot` in the last checkpoint, which an earlier version may have written. */
  constructor(restored?: unknown) {
    this.#state = restored === undefined ? EMPTY_STATE : upgraded(restored as Partial<MetadataState>)
  }

  get initialised(): boolean {
    return this.#state.initialised
  }

  get cluster(): string | undefined {
    return this.#state.cluster
  }

  /** Includes nodes that are being removed. */
  get nodes(): readonly NodeRecord[] {
    return this.#state.nodes
  }

  get groups(): readonly GroupRecord[] {
    return this.#state.groups
  }

  /** Contexts that store events, by name. `_admin` is not among them. */
  get contexts(): readonly ContextRecord[] {
    return this.#state.contexts
  }

  /** Applications and users. The same object until one of them changes. */
  get access(): AccessState {
    return this.#state.access ?? EMPTY_ACCESS_STATE
  }

  get recoveries(): readonly Recovery[] {
    return this.#state.recoveries ?? []
  }

  /** `_admin` in the shape of a context. */
  get admin(): ContextRecord {
    return {
      name: ADMIN_CONTEXT,
      contextId: ADMIN_GROUP,
      group: ADMIN_GROUP,
      directory: '',
      replicationGroup: ADMIN_CONTEXT,
      metaData: {},
      settled: this.#state.adminSettled
    }
  }

  find(name: string): ContextRecord | undefined {
    return findByName(this.#state.contexts, name)
  }

  findById(contextId: number): ContextRecord | undefined {
    return indexOf(this.#state.contexts).get(contextId)
  }

  /**
   * Returns what an operator has ordered for the replica that has this member id in a context. Undefined if nothing, which includes a
   * context that the metadata does not know yet.
   */
  orderFor(contextId: number, member: number | undefined): 'erase' | 'preserve' | undefined {
    const { nextId, preservedIds = [], preservedMembers = [] } = this.#state
    const record = this.findById(contextId)
    if (record !== undefined)
      return this.groupOf(record).preserving?.some(id => id === member) ? 'preserve' : undefined
    if (contextId <= ADMIN_GROUP || contextId >= nextId) return undefined
    const isPreserved =
      preservedIds.includes(contextId) ||
      preservedMembers.some(one => one.contextId === contextId && one.members.some(id => id === member))
    return isPreserved ? 'preserve' : 'erase'
  }

  /**
   * Tells whether a context has ever had this name, and this directory if one is given. A node whose metadata is older than its event files,
   * after the loss of its journal, gives their context id out again. So the id on a label or a note is not enough to find its tombstone.
   */
  hasHad(name: string, directory?: string): boolean {
    const generations = Object.hasOwn(this.#state.generations, name) ? this.#state.generations[name]! : 0
    const generation = Number(/\.(\d+)$/.exec(directory ?? '')?.[1] ?? 1)
    return generation <= generations
  }

  groupOf({ replicationGroup }: Pick<ContextRecord, 'replicationGroup'>): GroupRecord {
    return findByName(this.#state.groups, replicationGroup) ?? NO_GROUP
  }

  /** The desired members of the Raft group of a context. For `_admin` these are all nodes, because every node follows its log. */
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

  /** False: this member id comes from a change that is not applied here yet. */
  hasGivenId(member: number): boolean {
    return member < this.#state.nextMember
  }

  /** The node was registered with this id, and removed from the cluster since. `_admin` may never have had it as a member. */
  hasRemoved(name: string, id: number): boolean {
    // The id of the founder counts as given from the start, also on a node that has no configuration yet.
    if (this.nodes.length === 0) return false
    return this.hasGivenId(id) && !this.nodes.some(node => node.member === id || node.name === name)
  }

  snapshot(): MetadataState {
    return this.#state
  }

  /** The error that the change would get now. `apply` checks it again. */
  check(change: MetadataChange): ServerError | undefined {
    const next = tryChange(this.#state, change)
    return next instanceof ServerError ? next : undefined
  }

  apply(change: MetadataChange): ServerError | undefined {
    const next = tryChange(this.#state, change)
    if (next instanceof ServerError) return next
    this.#state = next
    return undefined
  }
}

function tryChange(state: MetadataState, change: MetadataChange): MetadataState | ServerError {
  try {
    return changed(state, change)
  } catch (error) {
    if (error instanceof ServerError) return error
    throw error
  }
}

/** Throws a ServerError where the change is refused. */
function changed(state: MetadataState, change: MetadataChange): MetadataState {
  switch (change.kind) {
    case 'initialise':
      return state.initialised ? state : withFirstContexts(initialise(state, change), change)
    case 'applyTemplate':
      return state.initialised ? state : applyTemplate(state, change)
    case 'adoptNode':
      return adoptNode(state, change)
    case 'registerNode':
      return takePlannedRoles(registerNode(state, change), change)
    case 'describeNode':
      return describeNode(state, change)
    case 'moveNode':
      return moveNode(state, change)
    case 'unregisterNode':
      return unregisterNode(state, change)
    case 'createGroup':
      return createGroup(state, change)
    case 'deleteGroup':
      return forgetLeavers(deleteGroup(state, change))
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
    case 'deleteContext':
      return forgetLeavers(deleteContext(state, change))
    case 'purgeContext':
      return forgetLeavers(purgeContext(state, change))
    case 'balanceProcessor':
      return balanceProcessor(state, change)
    case 'access': {
      const hasContext = (name: string) =>
        name === ADMIN_CONTEXT || state.contexts.some(context => context.name === name)
      return {
        ...state,
        access: applyAccessChange(state.access ?? EMPTY_ACCESS_STATE, change.change, hasContext)
      }
    }
    case 'continueAlone':
      return continueAlone(state, change)
    case 'continueContexts':
      return continueContexts(state, change)
    case 'settled':
      return settle(state, new Map(change.revisions))
    default:
      // An unknown change, perhaps of a later version. Without this error, it would replace the configuration by nothing.
      throw new ServerError(
        'AXONIQ-2502',
        `This version knows no change ${(change as { kind: unknown }).kind} of the configuration: install the same version on all nodes`
      )
  }
}

function withFirstContexts(
  state: MetadataState,
  { contexts = [], dcbContexts = [] }: Extract<MetadataChange, { kind: 'initialise' }>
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
  const now = ({ contextId, settled }: ContextRecord) => Math.max(settled, revisions.get(contextId) ?? 0)
  const contexts = state.contexts.map(context =>
    now(context) === context.settled ? context : { ...context, settled: now(context) }
  )
  const adminSettled = Math.max(state.adminSettled, revisions.get(ADMIN_GROUP) ?? 0)
  return forgetLeavers({ ...state, contexts, adminSettled })
}

/** Converts the state of an early version, which had one node without a record. That node was the only member of every group. */
function upgraded(restored: Partial<MetadataState>): MetadataState {
  const state = { ...EMPTY_STATE, ...restored }
  if (restored.groups !== undefined) return state
  const names = [...new Set(state.contexts.map(({ replicationGroup }) => replicationGroup))]
  return {
    ...state,
    contexts: state.contexts.map(context => ({ ...context, settled: 0 })),
    groups: names.map(name => ({ ...NO_GROUP, name, isImplicit: true }))
  }
}

const indexes = new WeakMap<readonly ContextRecord[], ReadonlyMap<number, ContextRecord>>()

function indexOf(contexts: readonly ContextRecord[]): ReadonlyMap<number, ContextRecord> {
  if (!indexes.has(contexts))
    indexes.set(contexts, new Map(contexts.map(record => [record.contextId, record])))
  return indexes.get(contexts)!
}
