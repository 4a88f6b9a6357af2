import type { AggregatePosition } from '../../../../client/index.js'
import { type Client, rpcs } from '../../../../client/index.js'
import type { Progress } from '../../../progress.js'
import { BLANK_TYPE } from './selection.js'

const CONCURRENCY = 16

/** Returns the snapshots of each aggregate, from the given sequence number on. The server does not list blank ones. */
export async function findSnapshots(
  client: Client,
  aggregates: ReadonlyMap<string, number>,
  progress: Progress,
  signal?: AbortSignal
): Promise<AggregatePosition[]> {
  const found: AggregatePosition[] = []
  await forEachConcurrently([...aggregates], progress, async ([id, initialSequence]) => {
    const request = { aggregateId: id, initialSequence, maxSequence: Number.MAX_SAFE_INTEGER }
    for await (const snapshot of client.call(rpcs.EventStore.ListAggregateSnapshots, [request], { signal }))
      found.push({ type: snapshot.aggregateType, id, sequence: snapshot.aggregateSequenceNumber })
  })
  return found
}

/** Overwrites snapshots with blank ones. The server never serves those, so clients load the aggregates from their events. */
export function blankSnapshots(
  client: Client,
  snapshots: readonly AggregatePosition[],
  progress: Progress,
  signal: AbortSignal
): Promise<void> {
  return forEachConcurrently(snapshots, progress, ({ type, id, sequence }) =>
    client.events.saveSnapshot(
      { type: BLANK_TYPE, aggregate: { type: type || BLANK_TYPE, id, sequence } },
      { signal }
    )
  )
}

async function forEachConcurrently<Item>(
  items: readonly Item[],
  progress: Progress,
  action: (item: Item) => Promise<void>
): Promise<void> {
  for (let start = 0; start < items.length; start += CONCURRENCY) {
    progress.update(start, items.length)
    await Promise.all(items.slice(start, start + CONCURRENCY).map(action))
  }
}
