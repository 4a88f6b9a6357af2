import { type ContextStore, snapshotFeature } from '../../src/eventstore/index.js'
import { GetAggregateSnapshotsRequest } from '../../src/wire/generated/event.js'
import { requestDecoder, scanEvent } from '../../src/wire/index.js'

const decodeRequest = requestDecoder('event.GetAggregateSnapshotsRequest', GetAggregateSnapshotsRequest)

/**
 * Yields the snapshots of `ListAggregateSnapshots`, newest first, one per batch. A suspended generator retains what it has yielded, and a
 * stream may wait a long time for the memory to read the next snapshot. So each snapshot is moved out of the generator's array.
 */
export function aggregateSnapshots(store: ContextStore, request: Buffer): AsyncIterable<Buffer[]> {
  const batches = store.stats.snapshotReads.measureStream(readBatches(store, request))
  const iterator: AsyncIterator<Buffer[]> = {
    next: () => batches.next().then(batch => (batch.done ? batch : { value: batch.value.splice(0) })),
    return: () => batches.return(undefined)
  }
  return { [Symbol.asyncIterator]: () => iterator }
}

async function* readBatches(store: ContextStore, request: Buffer): AsyncIterable<Buffer[]> {
  const { aggregateId, initialSequence, maxSequence, maxResults } = decodeRequest(request)
  let to = maxSequence === 0 && initialSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
  for (let remaining = maxResults > 0 ? maxResults : Number.POSITIVE_INFINITY; remaining > 0; remaining--) {
    const batch = await store.feature(snapshotFeature).list(aggregateId, initialSequence, to, 1)
    if (batch.length === 0) return
    to = sequenceNumberOf(batch) - 1
    yield batch
  }
}

function sequenceNumberOf([snapshot]: readonly Buffer[]): number {
  return scanEvent(snapshot!).sequenceNumber
}
