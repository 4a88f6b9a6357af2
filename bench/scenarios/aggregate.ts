import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { GetAggregateEventsRequest } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import type { BytesClient } from '../../test/support/bytes-client.js'
import { type Load, measure, type Row } from '../measure.js'
import { event } from '../messages.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'
const AGGREGATES = 100
const EVENTS_PER_AGGREGATE = 10

/** Measures loading small aggregates as Axon Framework does, with snapshots allowed. */
export async function aggregateReads(client: BytesClient, load: Omit<Load, 'inFlight'>): Promise<Row[]> {
  const requests = await Promise.all(Array.from({ length: AGGREGATES }, () => createAggregate(client)))
  const rows: Row[] = []
  let next = 0
  for (const inFlight of [1, 64, 256])
    rows.push(
      await measure('aggregate', `${inFlight} in flight`, { ...load, inFlight }, async () => {
        const call = client.serverStream(`${SERVICE}/ListAggregateEvents`, requests[next++ % AGGREGATES]!)
        await once(call.resume(), 'end')
      })
    )
  return rows
}

/** Appends a new aggregate, and returns the request that reads it. */
async function createAggregate(client: BytesClient): Promise<Buffer> {
  const aggregateId = randomUUID()
  await new Promise<void>((resolve, reject) => {
    const call = client.clientStream(`${SERVICE}/AppendEvent`, error => (error ? reject(error) : resolve()))
    for (let sequence = 0; sequence < EVENTS_PER_AGGREGATE; sequence++)
      call.write(event(aggregateId, sequence))
    call.end()
  })
  return encodeMessage(GetAggregateEventsRequest, {
    aggregateId,
    initialSequence: 0,
    allowSnapshots: true,
    maxSequence: 0,
    minToken: 0
  })
}
