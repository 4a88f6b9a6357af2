import { removeContextGrants } from '../../access/index.js'
import { type KnownProcessor, knownKey } from '../../messaging/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChangeOf } from './change.js'
import { checkNotInternal, createGroup } from './group-changes.js'
import { replaceItem, sortedByName } from './members.js'
import { ADMIN_CONTEXT, checkName, directoryName, nextGeneration } from './names.js'
import { withInitialStore, withoutPreservedContext, withPreservedReplicas } from './preserved-contexts.js'
import type { ContextRecord, ContextSettings, MetadataState } from './records.js'

/** Limits on auto-balanced processors. Any client can add one, and every node holds all of them in memory. */
const BALANCED_MAX = 1000
const PROCESSOR_CHARACTERS_MAX = 1000
/** The limit on a context's known processors, which is enough for 1,000 with ordinary names. */
const KNOWN_CHARACTERS_MAX = 160 * 1024
const KNOWN_OVERHEAD_CHARACTERS = 80
/** Every node holds the plugins of all contexts in memory. */
const PLUGIN_CHARACTERS_MAX = 64 * 1024

/** Creates a context, and its replication group if needed. Throws AXONIQ-1304 if the context already exists. */
export function createContext(
  state: MetadataState,
  change: MetadataChangeOf<'createContext'>
): MetadataState {
  const { name, replicationGroup, follows, firstStore, atMs = 0 } = change
  if (!state.initialised)
    throw new ServerError(
      'AXONIQ-1400',
      'This node has not been initialised. Run "myelin init-cluster", or send POST /v1/context/init'
    )
  checkName(name)
  checkName(replicationGroup)
  if (state.contexts.some(context => context.name === name))
    throw new ServerError('AXONIQ-1304', `Context ${name} already exists`)
  const added = addContext(withGroupFor(withoutPreservedContext(state, name, follows), change), change)
  if (!firstStore) return added
  const { plugins } =
    state.preserved?.find(({ contextId }) => contextId === firstStore.contextId) ?? firstStore
  const kept = plugins ? withUpdate(added, findContext(added, name), { plugins }) : added
  return withInitialStore(kept, name, { ...firstStore, atMs })
}

/** Sets the given properties of a context, and leaves the others unchanged. */
export function updateContext(
  state: MetadataState,
  { name, metaData }: MetadataChangeOf<'updateContext'>
): MetadataState {
  const record = findContext(state, name)
  return withUpdate(state, record, { metaData: { ...record.metaData, ...metaData } })
}

/** Converts a context to a DCB context. This is irreversible. */
export function convertContext(
  state: MetadataState,
  { name }: MetadataChangeOf<'convertContext'>
): MetadataState {
  return withUpdate(state, findContext(state, name), { dcb: true })
}

/** Turns automatic load balancing on or off for an event processor. */
export function setAutoBalancing(
  state: MetadataState,
  change: MetadataChangeOf<'balanceProcessor'>
): MetadataState {
  const { name, tokenStoreIdentifier, isBalanced } = change
  const record = findContext(state, change.context)
  if (name.length + tokenStoreIdentifier.length > PROCESSOR_CHARACTERS_MAX)
    throw new ServerError(
      'AXONIQ-2311',
      `The name and token store identifier of a balanced event processor must not exceed ${PROCESSOR_CHARACTERS_MAX} characters in total`
    )
  const others = (record.balanced ?? []).filter(
    one => one.name !== name || one.tokenStoreIdentifier !== tokenStoreIdentifier
  )
  // At the limit, evict the oldest entry. Stale entries accumulate, because an in-memory token store gets a new id on every start.
  const balanced = isBalanced ? [...others, { name, tokenStoreIdentifier }].slice(-BALANCED_MAX) : others
  return withUpdate(state, record, { balanced })
}

export function saveProcessors(
  state: MetadataState,
  change: MetadataChangeOf<'saveProcessors'>
): MetadataState {
  const record = findContext(state, change.context)
  return withUpdate(state, record, {
    processors: withKnownProcessors(record.processors ?? [], change.processors)
  })
}

export function forgetProcessor(
  state: MetadataState,
  change: MetadataChangeOf<'forgetProcessor'>
): MetadataState {
  const record = findContext(state, change.context)
  const processors = (record.processors ?? []).filter(processor => knownKey(processor) !== knownKey(change))
  return withUpdate(state, record, { processors })
}

/** Adds or replaces known processors, as far as they fit. Any client can report a restricted one, so those get only half of the room. */
export function withKnownProcessors(
  known: readonly KnownProcessor[],
  changed: readonly KnownProcessor[]
): KnownProcessor[] {
  const sizeOf = ({ name, application, tokenStoreIdentifier }: KnownProcessor) =>
    KNOWN_OVERHEAD_CHARACTERS + name.length + application.length + tokenStoreIdentifier.length
  const byKey = new Map(known.map(processor => [knownKey(processor), processor]))
  let characters = known.reduce((sum, processor) => sum + sizeOf(processor), 0)
  for (const processor of changed) {
    const replaced = byKey.get(knownKey(processor))
    const added = sizeOf(processor) - (replaced === undefined ? 0 : sizeOf(replaced))
    if (added > 0 && characters + added > KNOWN_CHARACTERS_MAX / (processor.isRestricted ? 2 : 1)) continue
    characters += added
    byKey.set(knownKey(processor), processor)
  }
  return [...byKey.values()]
}

/** Replaces the plugins of a context. Throws AXONIQ-2107 if they have changed since the proposer read them. */
export function setPlugins(state: MetadataState, change: MetadataChangeOf<'setPlugins'>): MetadataState {
  const { name, contextId, follows, plugins } = change
  const record = findContext(state, name)
  if (record.contextId !== contextId || (record.plugins?.revision ?? 0) !== follows)
    throw new ServerError(
      'AXONIQ-2107',
      `The plugins of context ${name} were changed concurrently. Nothing was changed; try again`
    )
  if (JSON.stringify(plugins).length > PLUGIN_CHARACTERS_MAX)
    throw new ServerError(
      'AXONIQ-2701',
      `The configuration of all plugins of context ${name} may have at most ${PLUGIN_CHARACTERS_MAX} characters. Move large values to a file`
    )
  return withUpdate(state, record, { plugins })
}

/** Deletes a context and the roles granted in it. An implicitly created replication group is deleted with its last context. */
export function deleteContext(
  state: MetadataState,
  { name, preserve }: MetadataChangeOf<'deleteContext'>
): MetadataState {
  const removed = findContext(state, name)
  const contexts = state.contexts.filter(context => context !== removed)
  const isUsed = contexts.some(({ replicationGroup }) => replicationGroup === removed.replicationGroup)
  const groups = state.groups.filter(
    group => group.name !== removed.replicationGroup || isUsed || !group.isImplicit
  )
  const access = state.access && { access: removeContextGrants(state.access, name) }
  return { ...withPreservedReplicas(state, [removed], preserve), ...access, contexts, groups }
}

/** Replaces a context with a new, empty one of the same name. It keeps its plugins, but not their state. */
export function purgeContext(
  state: MetadataState,
  { name, uid }: MetadataChangeOf<'purgeContext'>
): MetadataState {
  const removed = findContext(state, name)
  const contexts = state.contexts.filter(context => context !== removed)
  return addContext({ ...withPreservedReplicas(state, [removed]), contexts }, { ...removed, uid })
}

function findContext(state: MetadataState, name: string): ContextRecord {
  checkNotInternal(name)
  const record = state.contexts.find(context => context.name === name)
  if (record !== undefined) return record
  throw new ServerError('AXONIQ-1302', `Context ${name} does not exist`)
}

function withUpdate(
  state: MetadataState,
  record: ContextRecord,
  fields: Partial<ContextRecord>
): MetadataState {
  return { ...state, contexts: replaceItem(state.contexts, record, { ...record, ...fields }) }
}

/** Creates the context's replication group if needed. Otherwise `roles` is ignored rather than rejected, as scripts always send it. */
function withGroupFor(
  state: MetadataState,
  { replicationGroup: name, roles = [], atMs = 0 }: MetadataChangeOf<'createContext'>
): MetadataState {
  if (state.groups.some(group => group.name === name)) return state
  if (state.nodes.length === 0) {
    const group = { name, members: [], revision: 0, changedAtMs: atMs, isImplicit: true }
    return { ...state, groups: [...state.groups, group] }
  }
  const admins = state.groups.find(group => group.name === ADMIN_CONTEXT)!.members
  // A node with a role of its own keeps it, even if an operator has made it a primary of `_admin` to break ties.
  const primaries = admins.filter(
    ({ node, role }) =>
      role === 'PRIMARY' && !state.nodes.some(other => other.name === node && other.role !== undefined)
  )
  const desired = roles.length > 0 ? roles : primaries
  return createGroup(state, { name, roles: desired, atMs }, true)
}

function addContext(
  state: MetadataState,
  {
    name,
    uid,
    replicationGroup,
    metaData,
    dcb,
    plugins
  }: ContextSettings & Pick<ContextRecord, 'plugins' | 'uid'>
): MetadataState {
  const { nextId, generations, contexts } = state
  const { members, revision } = state.groups.find(group => group.name === replicationGroup)!
  const generation = nextGeneration(generations, name)
  const record: ContextRecord = {
    name,
    contextId: nextId,
    ...(uid !== undefined && { uid }),
    group: nextId,
    directory: directoryName(name, generation),
    replicationGroup,
    metaData,
    ...(dcb && { dcb }),
    ...(plugins && { plugins }),
    settled: revision,
    ...(members.length === 0 ? {} : { founders: members })
  }
  return {
    ...state,
    nextId: nextId + 1,
    generations: { ...generations, [name]: generation },
    contexts: sortedByName([...contexts, record])
  }
}
