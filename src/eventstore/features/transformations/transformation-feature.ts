import type { Feature } from '../../core/feature.js'
import { removeNewFile } from './rewriting.js'
import { TransformationCalls } from './transformation-calls.js'
import { TRANSFORMATION_FEATURE_VERSION, TransformationEntry } from './transformation-entries.js'
import { type SavedTransformations, TransformationState } from './transformation-state.js'
import { TransformationKey } from './transformation-store.js'

/** Replaces and blanks stored events. */
export const transformationFeature: Feature<
  TransformationState,
  TransformationCalls,
  SavedTransformations | undefined
> = {
  entryKinds: TransformationEntry,
  keyKinds: TransformationKey,
  featureVersion: TRANSFORMATION_FEATURE_VERSION,
  async open(context, saved) {
    const state = new TransformationState(context, saved)
    if (saved !== undefined) await removeNewFile(context.options)
    await state.load()
    return state
  },
  serve: store => new TransformationCalls(store),
  lead(store) {
    const state = store.state.parts.transformations
    state.isLeading = true
    state.wake()
    return {
      stop() {
        state.isLeading = false
      }
    }
  },
  removeFiles: removeNewFile
}
