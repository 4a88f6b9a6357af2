import { removeContextGrants } from '../../access/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChangeOf } from './change.js'
import { withoutDeletion } from './context-properties.js'
import { identityOf } from './deletions.js'
import { replaceItem, sortedByName } from './members.js'
import { checkName, nextGeneration } from './names.js'
import type { ContextRecord, MetadataState } from './records.js'

type Naming = Pick<MetadataChangeOf<'exchangeNames'>, 'contextId' | 'nameRevision'>

/** Records that a source is to give up its name. Throws AXONIQ-1304 if `keepAs` is in use, and AXONIQ-2107 after a concurrent change. */
export function beginSwitchOver(
  state: MetadataState,
  { copyId, keepAs, arms, ...naming }: MetadataChangeOf<'beginSwitchOver'>
): MetadataState {
  const source = find(state, naming)
  const copy = state.contexts.find(({ contextId }) => contextId === copyId)
  if (!source || !copy || [source, copy].some(context => isSwitchingOver(state, context)))
    throw new ServerError(
      'AXONIQ-2107',
      'One of the contexts is in another switch-over, or was changed concurrently. Nothing was changed; try again'
    )
  checkName(keepAs)
  if (isNameTaken(state, keepAs))
    throw new ServerError(
      'AXONIQ-1304',
      `A context or a preserved event store named ${keepAs} already exists. Nothing was changed: keep ${source.name} under another name`
    )
  const retiring: ContextRecord = { ...source, switchOver: { kind: 'retire', copyId, keepAs, arms } }
  return { ...state, contexts: replaceItem(state.contexts, source, retiring) }
}

/**
 * Gives the copy the name of its retired source, with everything that operators and applications have attached to that name. If the copy
 * has been deleted or `keepAs` taken meanwhile, the source gets its own name again. Does nothing if it is repeated.
 */
export function exchangeNames(state: MetadataState, naming: Naming): MetadataState {
  const source = find(state, naming)
  if (source?.switchOver?.kind !== 'retire') return state
  const { copyId, keepAs, arms } = source.switchOver
  const switchOver = { kind: 'takeOver', arms } as const
  const copy = state.contexts.find(({ contextId }) => contextId === copyId)
  if (copy === undefined || isNameTaken(state, keepAs)) {
    const resumed = { ...source, nameRevision: naming.nameRevision + 1, switchOver }
    return { ...state, contexts: replaceItem(state.contexts, source, resumed) }
  }
  const { name, metaData, balanced = [], processors = [] } = source
  const kept = rename(state, source, keepAs, { metaData: withoutDeletion(metaData) })
  const exchanged = rename(kept, copy, name, {
    metaData,
    balanced,
    processors: processors.map(({ position: _, ...processor }) => processor),
    switchOver,
    switched: { from: copy.name, keptAs: keepAs }
  })
  return { ...exchanged, ...(state.access && { access: removeContextGrants(state.access, copy.name) }) }
}

/** Records that a context has taken over. Does nothing if it is repeated. */
export function finishSwitchOver(state: MetadataState, naming: Naming): MetadataState {
  const record = find(state, naming)
  if (record?.switchOver?.kind !== 'takeOver') return state
  return { ...state, contexts: replaceItem(state.contexts, record, withoutSwitchOver(record)) }
}

export function withoutSwitchOver({ switchOver: _, ...record }: ContextRecord): ContextRecord {
  return record
}

export function isNameTaken({ contexts, preserved = [] }: MetadataState, name: string): boolean {
  return [...contexts, ...preserved].some(context => context.name === name)
}

function isSwitchingOver({ contexts }: MetadataState, { contextId, switchOver }: ContextRecord): boolean {
  return (
    switchOver !== undefined ||
    contexts.some(other => other.switchOver?.kind === 'retire' && other.switchOver.copyId === contextId)
  )
}

function find({ contexts }: MetadataState, { contextId, nameRevision }: Naming): ContextRecord | undefined {
  return contexts.find(one => one.contextId === contextId && (one.nameRevision ?? 0) === nameRevision)
}

/** A context keeps its identity, its Raft group and its directory. */
function rename(
  state: MetadataState,
  before: ContextRecord,
  name: string,
  fields: Partial<ContextRecord>
): MetadataState {
  const {
    switchOver: _step,
    switched: _switched,
    balanced: _balanced,
    processors: _processors,
    ...own
  } = before
  const { directory, nameRevision = 0 } = before
  const after = { ...own, ...fields, name, uid: identityOf(before), nameRevision: nameRevision + 1 }
  const generation = nextGeneration(state.generations, name)
  const others = (state.renamedDirectories ?? []).filter(renamed => renamed.directory !== directory)
  return {
    ...state,
    contexts: sortedByName(replaceItem(state.contexts, before, after)),
    generations: { ...state.generations, [name]: generation },
    renamedDirectories: [...others, { directory, name, generation }]
  }
}
