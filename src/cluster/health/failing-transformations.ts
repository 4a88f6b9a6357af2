import { type EventStore, transformationFeature } from '../../eventstore/index.js'
import type { FailingChange } from '../rpc/protocol.js'

/** The contexts in which this node's work on a transformation keeps failing, or has been waiting for long. */
export function failingTransformations(eventStore: Pick<EventStore, 'stores'>): FailingChange[] {
  return eventStore.stores().flatMap(store => {
    const reason = store.feature(transformationFeature).progress.stall
    return reason === undefined ? [] : [{ context: store.name, work: 'transformation', reason }]
  })
}
