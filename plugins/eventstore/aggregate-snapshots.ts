import { type ContextStore, isBlankSnapshot, snapshotFeature } from '../../src/eventstore/index.js'
import { GetAggregateSnapshotsRequest } from '../../src/wire/generated/event.js'
import { requestDecoder, scanEvent } from '../../src/wire/index.js'

const decodeRequest = requestDecoder('event.GetAggregateSnapshotsRequest', GetAggregateSnapshotsRequest)

/** Yields the snapshots of `ListAggregateSnapshots`, newest first. Each is a batch of its own, because the size of the next is unknown. */
export async function* aggregateSnapshots(store: ContextStore, request: Buffer): AsyncIterable<Buffer[]> {
  const { aggregateId, initialSequence, maxSequence, maxResults } = decodeRequest(request)
  let to = maxSequence === 0 && initialSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
  for (let remaining = maxResults > 0 ? maxResults : Number.POSITIVE_INFINITY; remaining > 0; ) {
    const batch = await store.feature(snapshotFeature).list(aggregateId, initialSequence, to, 1)
    if (batch.length === 0) return
    to = scanEvent(batch[0]!).sequenceNumber - 1
    // A suspended generator retains its variables, so only the batch may refer to the snapshot. The consumer empties it.
    if (isBlankSnapshot(batch[0]!)) batch.pop()
    remaining -= batch.length
    yield batch
  }
}
