import { type ContextStore, dcbFeature, namesDigest, streamFeature } from '../../eventstore/index.js'
import {
  type EventLogs,
  type LogRequest,
  type LogResponse,
  matchesName,
  readerKey
} from '../../messaging/index.js'
import { identityOf } from '../../wire/index.js'
import type { ContextRouter } from './context-router.js'
import type { ClusterView } from './read-checks.js'

/** Cancels a search once its caller has timed out, so that repeated polls cannot pile up searches. */
const SEARCH_MS_MAX = 2000

/** Gives messaging what it needs from the event store to tell the progress of consumers. */
export function createEventLogs({ metadata, eventStore }: ClusterView, router: ContextRouter): EventLogs {
  const storesOf = (context?: string) => eventStore.stores().filter(({ name }) => name === (context ?? name))
  return {
    nodeFor: (context, route) => router.nodeFor(context, route),
    isDcb: context => metadata().find(context)?.dcb === true,
    pollStreams: context => storesOf(context).flatMap(store => [...pollStreams(store)]),
    namesDigest,
    read: request => readLog(eventStore.get(request.context), request)
  }
}

function* pollStreams(store: ContextStore) {
  const context = store.name
  for (const tracker of store.trackers) {
    yield { context, reader: readerKey(tracker), position: tracker.nextToken }
    tracker.sendLastSkipped()
  }
  for (const stream of store.feature(dcbFeature).reads.streams) yield { context, ...stream }
}

function readStreams(store: ContextStore, pattern: string): LogResponse['streams'] {
  const { deliveries, records } = store.feature(streamFeature)
  return deliveries
    .positions(id => matchesName(pattern, id))
    .map(stream => {
      const { owner, ownerSetBy } = records.get(stream.id)!.definition
      // A query handler's caller is derived in the same way.
      const readers = (deliveries.get(stream.id)?.consumers ?? []).map(({ clientId, memory }) =>
        readerKey({ clientId, caller: memory && identityOf(memory.owner) })
      )
      return { ...stream, readers, trustedOnlyBy: ownerSetBy === 'reader' ? owner : undefined }
    })
}

async function readLog(
  store: ContextStore,
  { isLinearizable, lookups, streams: pattern }: LogRequest
): Promise<LogResponse> {
  const head = (isLinearizable ? await store.currentLastToken() : store.lastToken()) + 1
  const streams = pattern === undefined ? [] : readStreams(store, pattern)
  const caller = { cancelled: false }
  const timer = store.options.clock.after(SEARCH_MS_MAX, () => {
    caller.cancelled = true
  })
  try {
    const positions = []
    for (const { position: reported, events } of lookups) {
      let position = Math.min(head, Math.max(reported, store.firstToken()))
      if (events.length > 0)
        position = (await store.feature(dcbFeature).reads.firstNamed(events, position, head, caller)) ?? head
      positions.push(position)
    }
    const timestamps = isLinearizable
      ? undefined
      : await store.timestamps.read(positions.filter(position => position < head))
    const found = positions.map(position => ({ position, timestampMs: timestamps?.get(position) }))
    return { head, found, streams }
  } finally {
    timer.cancel()
  }
}
