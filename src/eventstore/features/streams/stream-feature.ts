import type { Feature } from '../../core/feature.js'
import { StreamCalls } from './stream-calls.js'
import { STREAM_FEATURE_VERSION, StreamEntry, StreamKey, StreamState } from './stream-state.js'

/** Persistent streams: event streams whose progress the server keeps. */
export const streamFeature: Feature<StreamState, StreamCalls, number | undefined> = {
  entryKinds: StreamEntry,
  keyKinds: StreamKey,
  featureVersion: STREAM_FEATURE_VERSION,
  open: (context, generation) => StreamState.open(context, generation),
  serve: store => new StreamCalls(store),
  lead: store => store.parts.streams.deliveries.lead()
}
