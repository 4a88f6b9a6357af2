import type { ContextStore } from '../../src/eventstore/index.js'
import { streamFeature } from '../../src/eventstore/index.js'
import type { PersistentStream } from './state.js'

/** Figures travel every second, so their size is bounded. */
const STREAMS_MAX = 500
const SEGMENTS_MAX = 2000
const TEXT_LENGTH_MAX = 300

/** The persistent streams of the contexts that this node leads. Beyond a bound they come without their segments, and then not at all. */
export function streamFigures(stores: readonly ContextStore[]): PersistentStream[] {
  const streams: PersistentStream[] = []
  let room = SEGMENTS_MAX
  for (const store of stores) {
    const calls = store.feature(streamFeature)
    if (!calls.isLeader) continue
    for (const { id, name, policy, parameters, filter, clients, segments } of calls.statuses()) {
      if (streams.length === STREAMS_MAX) return streams
      room -= segments.length
      streams.push({
        context: store.name,
        id,
        name,
        policy: brief([policy, ...parameters].join(' ')),
        filter: brief(filter),
        clients,
        segmentCount: segments.length,
        lag: Math.max(...segments.map(({ lag }) => lag)),
        isInError: segments.some(({ error }) => error !== ''),
        segments:
          room < 0
            ? []
            : segments.map(row => ({ ...row, clientId: brief(row.clientId), error: brief(row.error) }))
      })
    }
  }
  return streams
}

function brief(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text
}
