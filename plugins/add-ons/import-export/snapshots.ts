import { createHash } from 'node:crypto'
import type { Progress } from '../../../src/cli/progress.js'
import { rpcs } from '../../../src/client/index.js'
import { GetAggregateSnapshotsRequest } from '../../../src/wire/generated/event.js'
import { encodeMessage, readPayloadType, scanEvent, withSnapshotFlag } from '../../../src/wire/index.js'
import { withoutShreddedFlag } from './compare.js'
import { type Connection, forEachConcurrently, isRefusal } from './connection.js'
import { printable } from './cut.js'
import type { TokenRange } from './event-log.js'
import type { ServerLog } from './server-log.js'

/** The most rows that Myelin returns by default. */
const SEARCH_ROWS_MAX = 100_000
/** Servers end a search after this time by default. */
const SEARCH_MS_MAX = 300_000
const AGGREGATES_IN_PROGRESS_MAX = 16
/** Bounds the identifiers that are remembered to avoid asking twice for the same aggregate. */
const SEEN_IDS_MAX = 100_000

export interface SnapshotCounts {
  /** The snapshots that the target has in common with the source. */
  verified: number
  /** The first refusal of either server. It is not an error, because applications rebuild snapshots from the events. */
  reason?: string
}

/** Copies the aggregate snapshots that the target lacks, except for those that cover events outside `range`, and reads them back. */
export async function copySnapshots(
  source: ServerLog,
  target: Connection,
  range: TokenRange,
  progress: (unit: string) => Progress
): Promise<SnapshotCounts> {
  const counts: SnapshotCounts = { verified: 0 }
  const copy = (id: string) =>
    copyAggregate(id, source.connection, target, counts).catch(error => {
      if (!isRefusal(error)) throw error
      counts.reason ??= error.message
    })
  const ids = await searchAggregates(source)
  if (ids !== undefined) {
    const shown = progress('aggregates')
    await forEachConcurrently(ids, AGGREGATES_IN_PROGRESS_MAX, async (id, i) => {
      await copy(id)
      shown.update(i, ids.length)
    })
    return counts
  }
  // The protocol has no other way to list snapshots than to ask for those of each aggregate.
  const shown = progress('events')
  const seen = new Set<string>()
  for await (const events of source.readAsAggregates(range)) {
    if (seen.size > SEEN_IDS_MAX) seen.clear()
    const newIds = events
      .map(({ bytes }) => scanEvent(bytes))
      .filter(({ isDomainEvent, sequenceNumber }) => isDomainEvent && (source.isDcb || sequenceNumber === 0))
      .map(({ aggregateIdentifier }) => aggregateIdentifier)
      .filter(id => !seen.has(id) && seen.add(id))
    await forEachConcurrently(newIds, AGGREGATES_IN_PROGRESS_MAX, copy)
    shown.update(events.at(-1)!.token + 1, range.to)
  }
  return counts
}

/** Returns the aggregates that have snapshots, or undefined if a search cannot list all of them. */
async function searchAggregates({ connection, isDcb }: ServerLog): Promise<string[] | undefined> {
  const request = {
    query: `groupby(aggregateIdentifier, count()) | limit(${SEARCH_ROWS_MAX})`,
    querySnapshots: true,
    numberOfPermits: 2 ** 31 - 1
  }
  const ids = new Set<string>()
  const signal = AbortSignal.any([connection.signal, AbortSignal.timeout(SEARCH_MS_MAX)])
  try {
    for await (const { data } of connection.client.call(rpcs.EventStore.QueryEvents, [request], { signal })) {
      if (data?.$case === 'filesCompleted') return [...ids]
      if (data?.$case !== 'row') continue
      const id = data.value.idValues[0]?.data
      if (id?.$case !== 'textValue' || ids.add(id.value).size >= SEARCH_ROWS_MAX) return undefined
    }
  } catch (error) {
    connection.signal.throwIfAborted()
    if (isDcb && /has no aggregate snapshots/.test((error as Error).message)) return []
  }
  return undefined
}

async function copyAggregate(
  id: string,
  source: Connection,
  target: Connection,
  counts: SnapshotCounts
): Promise<void> {
  let stored: Map<number, string> | undefined
  let highest = -1
  const appended = new Map<number, string>()
  for await (const { sequence, snapshot } of listSnapshots(source, id)) {
    if (stored === undefined) {
      stored = await digests(target, id)
      highest = (await target.get(rpcs.EventStore.ReadHighestSequenceNr, { aggregateId: id })).toSequenceNr
    }
    // Myelin treats a snapshot of the type `empty` as erased, and never returns it.
    if (sequence > highest || readPayloadType(snapshot).toString() === 'empty') continue
    const digest = digestOf(snapshot)
    if (stored.get(sequence) === digest) counts.verified++
    else {
      await target.listEncoded(rpcs.EventStore.AppendSnapshot, snapshot)
      appended.set(sequence, digest)
    }
  }
  if (appended.size === 0) return
  stored = await digests(target, id)
  for (const [sequence, digest] of appended) {
    if (stored.get(sequence) !== digest)
      throw new Error(
        `Verification failed: snapshot ${sequence} of aggregate ${printable(id)} in ${target.name} differs from that in ${source.name}. Check whether a plugin changes snapshots`
      )
    counts.verified++
  }
}

/** Yields an aggregate's snapshots, newest first. Of several with the same sequence number, clients use only the first. */
function listSnapshots(
  connection: Connection,
  aggregateId: string
): AsyncGenerator<{ sequence: number; snapshot: Buffer }> {
  const request = {
    aggregateId,
    initialSequence: 0,
    maxSequence: Number.MAX_SAFE_INTEGER,
    maxResults: 2 ** 31 - 1
  }
  const requests = [encodeMessage(GetAggregateSnapshotsRequest, request)]
  let previous = Number.POSITIVE_INFINITY
  return connection.resuming(async function* (signal) {
    for await (const snapshot of connection.client.call(
      rpcs.EventStore.ListAggregateSnapshots.path,
      requests,
      { signal }
    )) {
      const { sequenceNumber } = scanEvent(snapshot)
      if (sequenceNumber >= previous) continue
      previous = sequenceNumber
      yield { sequence: sequenceNumber, snapshot }
    }
  })
}

async function digests(connection: Connection, id: string): Promise<Map<number, string>> {
  const found = new Map<number, string>()
  for await (const { sequence, snapshot } of listSnapshots(connection, id))
    found.set(sequence, digestOf(snapshot))
  return found
}

function digestOf(snapshot: Buffer): string {
  return createHash('sha256')
    .update(withSnapshotFlag(withoutShreddedFlag(snapshot, 'aggregate')))
    .digest('base64')
}
