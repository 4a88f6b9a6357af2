import {
  aggregateFeature,
  type ContextStore,
  dcbFeature,
  snapshotFeature
} from '../../../src/eventstore/index.js'
import { readEventContent, ServerError, scanEvent } from '../../../src/wire/index.js'
import type { ScanScope } from './language/index.js'

/** Events with consecutive tokens, in their stored encoding. */
export interface EventBatch {
  readonly firstToken: number
  readonly events: readonly Buffer[]
  /** For each event, the tags that override its encoded tags, if any. */
  readonly tags?: readonly (readonly string[] | undefined)[] | undefined
  /** Set if the source has already read further events. */
  readonly isPartial?: boolean
}

/**
 * The input of a search. It yields `caughtUp` after the events that were stored when the search started, and again each time it catches up
 * with later appends. It ends when no further event can match.
 */
export type SearchSource = AsyncGenerator<EventBatch | 'caughtUp'>

/** Batches are small, because reading and copying them blocks the thread that sequences appends. */
const BATCH = { events: 256, bytes: 64 * 1024 }
const SNAPSHOTS_PER_READ = 4
const AGGREGATES_PER_READ = 64
const NEW_SNAPSHOTS_MAX = 10_000
/** A new snapshot counts once more for each this many characters of its aggregate identifier, so that the limit also bounds memory. */
const ID_LENGTH_PER_SNAPSHOT = 256

/** Reads the events within the scope. */
export function eventSource(store: ContextStore, scope: ScanScope): SearchSource {
  if (scope.aggregateId === undefined) return byToken(store, scope)
  return (store.feature(dcbFeature).isActive ? ofTaggedAggregate : ofAggregate)(store, scope.aggregateId)
}

async function* byToken(
  store: ContextStore,
  { fromToken, toToken, sinceMs, newest }: ScanScope
): SearchSource {
  const head = await store.currentLastToken()
  let next = Math.max(
    fromToken,
    store.firstToken(),
    newest === undefined ? 0 : head + 1 - newest,
    sinceMs === undefined ? 0 : await store.tokenAt(sinceMs)
  )
  do {
    const last = Math.min(toToken, store.lastToken())
    const batches = store.readChunks(async function* ({ segments }) {
      const cursor = segments.cursor(next)
      while (cursor.token <= last) {
        const run = await cursor.next(Math.min(BATCH.events, last + 1 - cursor.token), BATCH.bytes)
        if (run.events.length === 0) return
        yield run
      }
    })
    for await (const batch of batches) {
      next = batch.firstToken + batch.events.length
      if (!store.feature(dcbFeature).tags.hasChangesFrom(batch.firstToken)) yield batch
      else yield* withTags(batch, token => store.feature(dcbFeature).tags.changed(token))
    }
    yield 'caughtUp'
  } while (next <= toToken)
}

async function* ofAggregate(store: ContextStore, aggregateId: string): SearchSource {
  for (let next = await store.feature(aggregateFeature).firstRemainingSequence(aggregateId); ;) {
    const seenToken = store.lastToken()
    const request = { aggregateId, initialSequence: next, maxSequence: 0 }
    for await (const events of store.feature(aggregateFeature).events(request)) {
      yield* batchesOf(events, next)
      if (events.length > 0) next = scanEvent(events.at(-1)!).sequenceNumber + 1
    }
    do yield 'caughtUp'
    while (store.lastToken() === seenToken)
  }
}

async function* ofTaggedAggregate(store: ContextStore, aggregateId: string): SearchSource {
  for (let next = 0; ;) {
    const seenToken = store.lastToken()
    for await (const found of store.feature(aggregateFeature).eventsWithTokens(aggregateId, next)) {
      const events = found.map(({ event }) => event)
      const tagsAt = async (i: number) =>
        (await store.feature(dcbFeature).tags.changed(found[i]!.token)) ??
        readEventContent(found[i]!.stored).tags
      yield* withTags({ firstToken: 0, events }, tagsAt)
      next = found.at(-1)!.token + 1
    }
    do yield 'caughtUp'
    while (store.lastToken() === seenToken)
  }
}

/** Reads the snapshots of one aggregate or of all aggregates. Snapshots have no tokens, so they are numbered in read order. */
export async function* snapshotSource(
  store: ContextStore,
  { aggregateId }: Pick<ScanScope, 'aggregateId'>,
  addedMax = NEW_SNAPSHOTS_MAX
): SearchSource {
  await store.caughtUp()
  const stored = store.feature(snapshotFeature)
  if (store.feature(dcbFeature).isActive && stored.count === 0)
    throw new ServerError(
      'AXONIQ-2311',
      `DCB context ${store.name} has no aggregate snapshots, and snapshots stored by key cannot be searched. Search its events instead`
    )
  const added = new Map<string, { id: string; sequence: number }>()
  let addedWeight = 0
  const watch = stored.watch((id, sequence) => {
    const key = `${sequence} ${id}`
    if ((aggregateId ?? id) !== id || addedWeight > addedMax || added.has(key)) return
    added.set(key, { id, sequence })
    addedWeight += weightOf(id)
  })
  let count = 0
  try {
    for await (const id of aggregateId === undefined ? aggregatesWithSnapshots(store) : [aggregateId]) {
      for await (const snapshots of snapshotsOf(store, id, { from: 0, to: Number.MAX_SAFE_INTEGER })) {
        // Once the limit is exceeded, new snapshots have been missed, and the search must fail.
        for (const snapshot of addedWeight > addedMax ? [] : snapshots)
          if (added.delete(`${scanEvent(snapshot).sequenceNumber} ${id}`)) addedWeight -= weightOf(id)
        yield* batchesOf(snapshots, count)
        count += snapshots.length
      }
    }
    do {
      yield 'caughtUp'
      if (addedWeight > addedMax)
        throw new ServerError(
          'AXONIQ-2002',
          'Snapshots are being stored faster than the search can read them. Search a single aggregate, or turn off live updates'
        )
      const news = [...added.values()]
      added.clear()
      addedWeight = 0
      for (const { id, sequence } of news)
        for await (const events of snapshotsOf(store, id, { from: sequence, to: sequence }))
          yield { firstToken: count++, events }
    } while (watch.isCurrent())
  } finally {
    watch.stop()
  }
}

const weightOf = (aggregateId: string) => 1 + Math.floor(aggregateId.length / ID_LENGTH_PER_SNAPSHOT)

async function* aggregatesWithSnapshots(store: ContextStore): AsyncGenerator<string> {
  let ids: string[] = []
  do {
    const after = ids.at(-1)
    ids = await store.feature(snapshotFeature).aggregateIds(after, AGGREGATES_PER_READ)
    yield* ids
  } while (ids.length === AGGREGATES_PER_READ)
}

async function* snapshotsOf(
  store: ContextStore,
  id: string,
  { from, to }: { from: number; to: number }
): AsyncGenerator<Buffer[]> {
  for (;;) {
    const range = { from, to, limit: SNAPSHOTS_PER_READ }
    const found = await store.feature(snapshotFeature).range(id, range)
    yield found.map(({ event }) => event)
    if (found.length < range.limit) return
    to = found.at(-1)!.sequenceNumber - 1
  }
}

function* batchesOf(events: readonly Buffer[], firstToken: number): Generator<EventBatch> {
  for (let start = 0, end = 0; start < events.length; start = end) {
    for (let bytes = 0; end < events.length && bytes < BATCH.bytes; end++) bytes += events[end]!.length
    yield { firstToken: firstToken + start, events: events.slice(start, end), isPartial: end < events.length }
  }
}

/** Attaches tags and splits the batch further, because an event's tags can be much larger than the event itself. */
async function* withTags(
  { firstToken, events }: EventBatch,
  tagsOf: (token: number) => Promise<readonly string[] | undefined>
): AsyncGenerator<EventBatch> {
  for (let start = 0, end = 0; start < events.length; start = end) {
    const tags = []
    for (let bytes = 0; end < events.length && bytes < BATCH.bytes; end++) {
      const own = await tagsOf(firstToken + end)
      tags.push(own)
      bytes += events[end]!.length + (own?.join('').length ?? 0)
    }
    yield {
      firstToken: firstToken + start,
      events: events.slice(start, end),
      tags,
      isPartial: end < events.length
    }
  }
}
