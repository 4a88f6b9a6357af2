import type { AccessState, Grants } from '../../access/index.js'
import type { GroupPosition, Member } from '../../consensus/index.js'
import type { GroupCheckpoint } from '../../eventstore/index.js'
import { ownIdAt } from './admin-checkpoint.js'
import { deleteContext } from './context-changes.js'
import { directoryName, nextGeneration } from './context-directory.js'
import { ADMIN_CONTEXT, checkName } from './names.js'
import { adoptNode } from './node-changes.js'
import { asOnlyMember } from './positions.js'
import {
  type ContextRecord,
  FOUNDER,
  type MetadataState,
  type NodeDescription,
  storesEvents
} from './records.js'
import { asRescued } from './recovery-changes.js'

export interface Refounding {
  /** A new name, so that nodes of the old cluster never take the restored node for one of theirs. */
  readonly cluster: string
  readonly node: NodeDescription
  /** The contexts that stay: their new names by their old ones. */
  readonly names: ReadonlyMap<string, string>
}

/** The configuration in a checkpoint of `_admin`, as a backup holds it. */
export class SavedCluster {
  readonly state: MetadataState
  /** Id in `_admin` of the node that wrote the checkpoint. */
  readonly member: number | undefined

  constructor({ position, payload }: GroupCheckpoint) {
    const {
      here: _here,
      removed: _removed,
      ...state
    } = payload as MetadataState & { here?: unknown; removed?: unknown }
    this.state = state
    this.member = ownIdAt(position)
  }

  /** The contexts whose events belong on the node that wrote the checkpoint. */
  get storedContexts(): ContextRecord[] {
    const own = this.state.nodes.find(({ member }) => member === this.member)
    const isOwn = ({ node, role }: Member) => node === own?.name && storesEvents(role)
    const groups = new Set(
      this.state.groups.filter(({ members }) => members.some(isOwn)).map(({ name }) => name)
    )
    return this.state.contexts.filter(({ replicationGroup }) => groups.has(replicationGroup))
  }

  /** The same configuration, as if `node` had founded the cluster and were its only node. Throws AXONIQ-2308 for a bad name. */
  refounded({ cluster, node, names }: Refounding): MetadataState {
    let { state } = this
    for (const { name } of this.state.contexts)
      if (!names.has(name)) state = deleteContext(state, { kind: 'deleteContext', name })
    for (const [from, to] of names) if (from !== to) state = renameContext(state, from, to)
    const withoutNodes: MetadataState = {
      ...state,
      nodes: [],
      ...(state.planned && { planned: [] }),
      ...(state.preserved && { preserved: [] }),
      adminSettled: 0,
      groups: state.groups
        .filter(({ name }) => name !== ADMIN_CONTEXT)
        .map(({ preserving: _, ...group }) => ({ ...group, revision: 0 })),
      contexts: state.contexts.map(({ founders: _, firstStore: _store, ...context }) => ({
        ...asRescued(context),
        settled: 0
      }))
    }
    return adoptNode(withoutNodes, { kind: 'adoptNode', cluster, node })
  }
}

/** The position of a group in a refounded cluster. Index and term stay, because the event files contain them. */
export function refoundedPosition(position: GroupPosition, node: string): GroupPosition {
  const { removed: _, ...membership } = asOnlyMember(position, { id: FOUNDER, node }).membership!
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
