import { trailingNumberOf } from '../../core/state/key-values.js'
import { decodeSortable } from '../../core/state/keys.js'
import type { StateCut, StateItem } from '../../core/state-cut.js'
import { NO_CHANGE_BOUNDS, type Transformation, transformationError } from './transformation.js'
import type { SavedTransformations } from './transformation-state.js'
import { Section, TransformationKeyKind } from './transformation-store.js'

/** Returns whether a change has taken effect, but is not in its event file yet. `items` are in order, and may be of any key kind. */
export async function lacksChanges(
  items: AsyncIterable<StateItem>,
  saved: SavedTransformations | undefined,
  isOutdated: StateCut['isOutdated']
): Promise<boolean> {
  const newest = saved?.newest && asEnded(saved.newest)
  const cancelled = new Set(newest?.state === 'CANCELLED' ? [newest.number] : [])
  for await (const [key, value] of items) {
    const [kind, section] = key
    if (kind !== TransformationKeyKind.transformation || section === Section.erased) continue
    const number = decodeSortable(key, 2)
    if (section === Section.ended && JSON.parse(`${value}`).state === 'CANCELLED') cancelled.add(number)
    if (section === Section.change && !cancelled.has(number) && isOutdated(trailingNumberOf(key), number))
      return true
  }
  return false
}

/**
 * Carries the records of transformations and erasures, and cancels a transformation that is still open. The copy has no changes left to
 * make, so this throws if its events lack one that has taken effect.
 */
export async function cutTransformations(
  cut: StateCut,
  saved?: SavedTransformations
): Promise<SavedTransformations | undefined> {
  const newest = saved?.newest && asEnded(saved.newest)
  if (await lacksChanges(cut.items(TransformationKeyKind.transformation), saved, cut.isOutdated))
    throw transformationError(
      'The backup was taken while a transformation was rewriting its events. Use another backup, or restore this one with "myelin backup restore --into-cluster --into NAME", and recover from that context'
    )
  await cut.carry(
    TransformationKeyKind.transformation,
    key => key[1] !== Section.erased && key[1] !== Section.change
  )
  if (saved === undefined || newest === undefined) return saved
  // The copy's time index is built from the transformed events, so none of them counts as postdated.
  const extent = { ...saved.extent, to: Math.min(saved.extent.to, cut.nextToken), postdated: undefined }
  return {
    ...saved,
    newest,
    version: newest.state === 'APPLIED' ? newest.version : saved.version,
    extent: extent.from < extent.to ? extent : NO_CHANGE_BOUNDS,
    recoveredThrough: cut.mayLackChanges ? undefined : newest.number
  }
}

function asEnded(transformation: Transformation): Transformation {
  const isApplied = transformation.state === 'APPLYING' || transformation.state === 'APPLIED'
  return { ...transformation, state: isApplied ? 'APPLIED' : 'CANCELLED' }
}
