import { STORED_FORMAT, takeStoredEvents } from '../../src/eventstore/core/read/event-batch.js'
import type { EventQuery, MatchedEvent } from '../../src/eventstore/core/tags/criteria.js'
import type { DcbReads } from '../../src/eventstore/features/dcb/dcb-reads.js'
import { type MessageBatch, splitBatch, writeEach } from '../../src/wire/grpc/index.js'

/** Adapts a function that receives single messages to `EventTrackerSink.send`. */
export function sendEach(write: (message: Buffer) => boolean): (batch: MessageBatch) => boolean {
  return batch => writeEach({ write }, splitBatch(batch))
}

/** Like `reads.source`, with the events of each batch in stored form. */
export async function* sourceEvents(
  reads: DcbReads,
  selection: EventQuery,
  head: number
): AsyncGenerator<MatchedEvent[]> {
  for await (const batch of reads.source(selection, STORED_FORMAT, head, { cancelled: false }))
    yield takeStoredEvents(batch)
}

/** Like `reads.stream`, with the events of each batch in stored form. */
export async function* streamEvents(
  reads: DcbReads,
  selection: EventQuery,
  controller: AbortController
): AsyncGenerator<MatchedEvent[]> {
  for await (const batch of reads.stream(selection, STORED_FORMAT, controller))
    if ('until' in batch) await batch.until
    else yield takeStoredEvents(batch)
}
