import { defineFeature } from '../../core/feature.js'
import { StreamCalls } from './stream-calls.js'
import type { StreamOptions } from './stream-options.js'
import { STREAM_FEATURE_VERSION, StreamEntry, StreamKey, StreamState } from './stream-state.js'

/** Persistent streams: event streams whose progress the server stores. A checkpoint saves the newest generation. */
export const streamFeature = defineFeature({
  name: 'streams',
  entryKinds: StreamEntry,
  keyKinds: StreamKey,
  featureVersion: STREAM_FEATURE_VERSION,
  open: (context, generation: number | undefined) => StreamState.open(context, generation),
  serve: (store, state, needs: { readonly options: StreamOptions }) =>
    new StreamCalls(store, state, needs.options),
  lead: ({ api }) => api.lead()
})
