import { takeMessages } from '../../src/eventstore/core/read/event-batch.js'
import { type ContextStore, deletionFeature, snapshotFeature } from '../../src/eventstore/index.js'

/** Reads an aggregate as EventStore.ListAggregateEvents does, with each event in a buffer of its own. */
export async function* aggregateEvents(
  store: ContextStore,
  request: { aggregateId: string; initialSequence: number; maxSequence: number; allowSnapshots: boolean }
): AsyncGenerator<Buffer[]> {
  for await (const batch of store.feature(snapshotFeature).readAggregate(request))
    yield Array.isArray(batch) ? batch : takeMessages(batch)
}

/** Takes one step of deleting the events before a token. */
export async function deleteStep(store: ContextStore, before: number): Promise<boolean> {
  const deletion = store.feature(deletionFeature)
  return deletion.delete(await deletion.prepareDeletion(before))
}
