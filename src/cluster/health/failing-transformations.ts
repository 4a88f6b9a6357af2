import { type EventStore, transformationFeature } from '../../eventstore/index.js'
import type { ContextFailure } from '../rpc/protocol.js'

/** Returns the contexts in which a transformation keeps failing on this node, or has been blocked for a long time. */
export function failingTransformations(eventStore: Pick<EventStore, 'stores'>): ContextFailure[] {
  return eventStore.stores().flatMap(store => {
    const reason = store.feature(transformationFeature).progress.stall
    return reason === undefined ? [] : [{ context: store.name, work: 'transformation', reason }]
  })
}
