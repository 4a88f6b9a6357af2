import type { Part } from '../part.js'
import { StreamCalls } from './stream-calls.js'
import { STREAM_RULES, StreamEntry, StreamKey, StreamState } from './stream-state.js'

/** Persistent streams: event streams whose progress the server keeps. */
export const streamPart: Part<StreamState, StreamCalls, number | undefined> = {
  entryKinds: StreamEntry,
  keyKinds: StreamKey,
  rulesMax: STREAM_RULES,
  open: (context, generation) => StreamState.open(context, generation),
  serve: store => new StreamCalls(store),
  lead: store => store.parts.streams.deliveries.lead()
}
