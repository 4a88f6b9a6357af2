import { withoutContext } from '../../access/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChange } from './change.js'
import { directoryName, nextGeneration } from './context-directory.js'
import { createGroup, refuseInternal } from './group-changes.js'
import { ADMIN_CONTEXT, checkName } from './names.js'
import { withFirstStore, withoutPreserved, withTombstones } from './preserved-contexts.js'
import type { ContextRecord, MetadataState } from './records.js'

type Change<K extends MetadataChange['kind']> = Extract<MetadataChange, { kind: K }>

/** Applications choose these entries, and every node keeps them in memory. */
const BALANCED_MAX = 1000
const PROCESSOR_CHARACTERS_MAX = 1000

export function createContext(state: MetadataState, change: Change<'createContext'>): MetadataState {
  const { name, replicationGroup, follows, firstStore, atMs = 0 } = change
  if (!state.initialised)
    throw new ServerError(
      'AXONIQ-1400',
      'This node has no contexts yet: initialise it first (myelin init-cluster, or POST /v1/context/init)'
    )
  checkName(name)
  checkName(replicationGroup)
  if (state.contexts.some(context => context.name === name))
    throw new ServerError('AXONIQ-1304', `Context ${name} exists already`)
  const added = addContext(withGroupFor(withoutPreserved(state, name, follows), change), change)
  return firstStore ? withFirstStore(added, name, { ...firstStore, atMs }) : added
}

/** Properties that the change does not name stay as they are. */
export function updateContext(
  state: MetadataState,
  { name, metaData }: Change<'updateContext'>
): MetadataState {
  const found = findContext(state, name)
  const updated = { ...found, metaData: { ...found.metaData, ...metaData } }
  return { ...state, contexts: state.contexts.map(context => (context === found ? updated : context)) }
}

/** Makes the context a DCB context, for good. */
export function convertContext(state: MetadataState, { name }: Change<'convertContext'>): MetadataState {
  const found = findContext(state, name)
  return {
    ...state,
    contexts: state.contexts.map(context => (context === found ? { ...found, dcb: true } : context))
  }
}

export function balanceProcessor(state: MetadataState, change: Change<'balanceProcessor'>): MetadataState {
  const { name, tokenStoreIdentifier, isBalanced } = change
  const found = findContext(state, change.context)
  if (name.length + tokenStoreIdentifier.length > PROCESSOR_CHARACTERS_MAX)
    throw new ServerError(
      'AXONIQ-2311',
      `The name and token store of a balanced processor may have ${PROCESSOR_CHARACTERS_MAX} characters together`
    )
  const others = (found.balanced ?? []).filter(
    one => one.name !== name || one.tokenStoreIdentifier !== tokenStoreIdentifier
  )
  // The oldest entry makes room: a token store in memory has a new identifier at every start, and nobody removes the old ones.
  const balanced = isBalanced ? [...others, { name, tokenStoreIdentifier }].slice(-BALANCED_MAX) : others
  return {
    ...state,
    contexts: state.contexts.map(context => (context === found ? { ...found, balanced } : context))
  }
}

export function deleteContext(
  state: MetadataState,
  { name, preserve }: Change<'deleteContext'>
): MetadataState {
  const removed = findContext(state, name)
  const contexts = state.contexts.filter(context => context !== removed)
  const isUsed = contexts.some(({ replicationGroup }) => replicationGroup === removed.replicationGroup)
  const groups = state.groups.filter(
    group => group.name !== removed.replicationGroup || isUsed || !group.isImplicit
  )
  const access = state.access && { access: withoutContext(state.access, name) }
  return { ...withTombstones(state, [removed], preserve), ...access, contexts, groups }
}

/** Replaces the context by a new, empty one with the same name. */
export function purgeContext(state: MetadataState, { name }: Change<'purgeContext'>): MetadataState {
  const removed = findContext(state, name)
  const contexts = state.contexts.filter(context => context !== removed)
  return addContext({ ...withTombstones(state, [removed]), contexts }, removed)
}

function findContext(state: MetadataState, name: string): ContextRecord {
  refuseInternal(name)
  const found = state.contexts.find(context => context.name === name)
  if (found !== undefined) return found
  throw new ServerError('AXONIQ-1302', `There is no context ${name}`)
}

/** Uses the roles only for a new group. Scripts also send them for a group that exists, where they are ignored. */
function withGroupFor(
  state: MetadataState,
  { replicationGroup: name, roles = [], atMs = 0 }: Change<'createContext'>
): MetadataState {
  if (state.groups.some(group => group.name === name)) return state
  if (state.nodes.length === 0) {
    const group = { name, members: [], revision: 0, changedAtMs: atMs, isImplicit: true }
    return { ...state, groups: [...state.groups, group] }
  }
  const admins = state.groups.find(group => group.name === ADMIN_CONTEXT)!.members
  const primaries = admins.filter(({ role }) => role === 'PRIMARY')
  const desired = roles.length > 0 ? roles : primaries
  return createGroup(state, { name, roles: desired, atMs }, true)
}

function addContext(
  state: MetadataState,
  {
    name,
    replicationGroup,
    metaData,
    dcb
  }: Pick<ContextRecord, 'name' | 'replicationGroup' | 'metaData' | 'dcb'>
): MetadataState {
  const { nextId, generations, contexts } = state
  const { members, revision } = state.groups.find(group => group.name === replicationGroup)!
  const generation = nextGeneration(generations, name)
  const record: ContextRecord = {
    name,
    contextId: nextId,
    group: nextId,
    directory: directoryName(name, generation),
    replicationGroup,
    metaData,
    ...(dcb && { dcb }),
    settled: revision,
    ...(members.length === 0 ? {} : { founders: members })
  }
  return {
    ...state,
    nextId: nextId + 1,
    generations: { ...generations, [name]: generation },
    contexts: [...contexts, record].sort((a, b) => (a.name < b.name ? -1 : 1))
  }
}
