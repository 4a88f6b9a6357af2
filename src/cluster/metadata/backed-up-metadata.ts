import { type AccessState, type Grants, withoutTokenUsage } from '../../access/index.js'
import type { GroupPosition, Member } from '../../consensus/index.js'
import { type GroupCheckpoint, type PortableCheckpoint, pluginsOfCheckpoint } from '../../eventstore/index.js'
import type { AdminCheckpointPayload } from './admin-group.js'
import { deleteContext } from './context-changes.js'
import { planFormerRoles } from './former-members.js'
import { ADMIN_CONTEXT, checkName, directoryName, nextGeneration } from './names.js'
import { addMissingNodeRecord } from './node-changes.js'
import { ownMemberId, withSoleMember } from './positions.js'
import {
  BOOTSTRAP_MEMBER_ID,
  type ContextRecord,
  type MetadataState,
  type NodeDescription,
  type PlannedRole,
  storesEvents,
  type UnconfirmedRestore
} from './records.js'
import { toRecoveredContext } from './recovery-changes.js'
import { type RestoreInventory, takeInventory } from './restore-inventory.js'
import { CHANGE_SCHEMA, newestFeatureVersion } from './schema.js'
import { withoutSwitchOver } from './switch-over-changes.js'

/** What is restored. */
export interface RestoreSelection {
  readonly backup: {
    readonly takenAtMs: number
    readonly contexts: readonly { readonly name: string; readonly checkpoint: PortableCheckpoint }[]
  }
  /** The contexts to restore, as a map from old name to new name. */
  readonly names: ReadonlyMap<string, string>
}

/** The single-node cluster that a backup is restored into. */
export interface RestoreTarget extends RestoreSelection {
  /** A new cluster id, so that nodes of the original cluster never mistake the restored node for a peer. */
  readonly cluster: string
  readonly node: NodeDescription
}

/** The cluster metadata in a backed-up checkpoint of `_admin`. */
export class BackedUpMetadata {
  readonly state: MetadataState
  /** The `_admin` member id of the node that wrote the checkpoint. */
  readonly member: number | undefined

  constructor({ position, payload }: GroupCheckpoint) {
    const { here: _here, removed: _removed, ...state } = payload as MetadataState & AdminCheckpointPayload
    this.state = state
    this.member = ownMemberId(position)
  }

  /** The highest `_admin` feature version that this release can restore. */
  static readonly featureVersionMax = newestFeatureVersion(CHANGE_SCHEMA)

  /** The contexts that should have had a replica on the backed-up node. */
  get storedContexts(): ContextRecord[] {
    const own = this.state.nodes.find(({ member }) => member === this.member)
    const isOwn = ({ node, role }: Member) => node === own?.name && storesEvents(role)
    const groups = new Set(
      this.state.groups.filter(({ members }) => members.some(isOwn)).map(({ name }) => name)
    )
    return this.state.contexts.filter(({ replicationGroup }) => groups.has(replicationGroup))
  }

  /** Returns the metadata rewritten for a cluster that consists only of `node`. Throws AXONIQ-2308 if a new context name is invalid. */
  toSingleNode(target: RestoreTarget): MetadataState {
    const { cluster, node, names } = target
    const state = this.#select(names)
    const withoutNodes: MetadataState = {
      ...state,
      ...(state.access && { access: withoutTokenUsage(state.access) }),
      nodes: [],
      planned: planFormerRoles(state, node.name),
      // Every restore starts unconfirmed, even if the backup records an earlier one that was confirmed.
      restore: {
        groups: state.groups.map(({ name }) => name),
        isPartial:
          state.restore?.isPartial === true ||
          this.state.contexts.some(({ name }) => names.get(name) !== name),
        unconfirmed: this.inventoryOfCluster(target)
      },
      ...(state.preserved && { preserved: [] }),
      adminSettled: 0,
      groups: state.groups
        .filter(({ name }) => name !== ADMIN_CONTEXT)
        .map(({ preserving: _, ...group }) => ({ ...group, revision: 0 })),
      contexts: state.contexts.map(({ founders: _, firstStore: _store, ...context }) => ({
        ...toRecoveredContext(withoutSwitchOver(context)),
        settled: 0
      }))
    }
    return addMissingNodeRecord(withoutNodes, { kind: 'adoptNode', cluster, node })
  }

  /** Returns the roles that `toSingleNode` plans if the restored node has this name. */
  plannedRoles(names: RestoreSelection['names'], node: string): PlannedRole[] {
    return planFormerRoles(this.#select(names), node)
  }

  /** Lists what `toSingleNode` installs. The metadata and a context's checkpoint each have its plugins, and either may take effect. */
  inventoryOfCluster(selection: RestoreSelection): UnconfirmedRestore {
    const { access, contexts } = this.#select(selection.names)
    const plugins = [
      ...contexts.map(({ name, plugins }) => [name, plugins] as const),
      ...storedPlugins(selection)
    ]
    return { takenAtMs: selection.backup.takenAtMs, ...takeInventory(access, plugins) }
  }

  /** Lists what the contexts' stores install in an existing cluster. */
  inventoryOfStores(selection: RestoreSelection): RestoreInventory {
    return takeInventory(undefined, storedPlugins(selection))
  }

  /** Returns the metadata with only these contexts, under their new names. */
  #select(names: RestoreSelection['names']): MetadataState {
    let { state } = this
    for (const { name } of this.state.contexts)
      if (!names.has(name)) state = deleteContext(state, { kind: 'deleteContext', name })
    for (const [from, to] of names) if (from !== to) state = renameContext(state, from, to)
    return state
  }
}

function storedPlugins({ backup, names }: RestoreSelection) {
  return backup.contexts
    .filter(({ name }) => names.has(name))
    .map(({ name, checkpoint }) => [names.get(name)!, pluginsOfCheckpoint(checkpoint)] as const)
}

/** Returns a group's position in a restored single-node cluster. Index and term are retained, because the event files refer to them. */
export function toSingleNodePosition(position: GroupPosition, node: string): GroupPosition {
  const { removed: _, ...membership } = withSoleMember(position, { id: BOOTSTRAP_MEMBER_ID, node })
    .membership!
  return { ...position, membership }
}

function renameContext(state: MetadataState, from: string, to: string): MetadataState {
  checkName(to)
  const generation = nextGeneration(state.generations, to)
  const directory = directoryName(to, generation)
  return {
    ...state,
    ...(state.access && { access: renameGrants(state.access, from, to) }),
    generations: { ...state.generations, [to]: generation },
    contexts: state.contexts.map(context =>
      context.name === from ? { ...context, name: to, directory } : context
    )
  }
}

function renameGrants(access: AccessState, from: string, to: string): AccessState {
  const renamed = <Holder extends { readonly grants: Grants }>(holder: Holder): Holder => ({
    ...holder,
    grants: holder.grants.map(grant => (grant.context === from ? { ...grant, context: to } : grant))
  })
  return { ...access, applications: access.applications.map(renamed), users: access.users.map(renamed) }
}
