import { defineFeature } from '../../core/feature.js'
import { removeNewFile } from './rewriting.js'
import { TransformationCalls } from './transformation-calls.js'
import { TRANSFORMATION_FEATURE_VERSION, TransformationEntry } from './transformation-entries.js'
import type { TransformationStateNeeds } from './transformation-state.js'
import { type SavedTransformations, TransformationState } from './transformation-state.js'
import { TransformationKey } from './transformation-store.js'

/** Replaces and blanks stored events. */
export const transformationFeature = defineFeature({
  name: 'transformations',
  entryKinds: TransformationEntry,
  keyKinds: TransformationKey,
  eventKeyKinds: [TransformationKey.transformation],
  featureVersion: TRANSFORMATION_FEATURE_VERSION,
  async open(context, saved: SavedTransformations | undefined, needs: TransformationStateNeeds) {
    const state = new TransformationState(context, saved, needs)
    if (saved !== undefined) await removeNewFile(context.options)
    await state.load()
    return state
  },
  serve: (store, state) => new TransformationCalls(store, state),
  lead({ state }) {
    state.isLeading = true
    state.wake()
    return {
      stop() {
        state.isLeading = false
      }
    }
  },
  removeFiles: removeNewFile
})
