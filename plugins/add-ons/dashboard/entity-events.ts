import {
  aggregateFeature,
  type ContextStore,
  dcbFeature,
  streamFeature
} from '../../../src/eventstore/index.js'
import { readEventContent } from '../../../src/wire/index.js'
import { criteriaOf, type PageRequest } from './event-pages.js'
import type { EventPage, UnhandledEvent } from './state.js'
import { parkedEvents, stuckEvents } from './unhandled-events.js'

/** How many of an entity's newest events are compared with those of the streams. The bytes limit an aggregate, whose events must be read. */
const LIMITS = { events: 1000, bytes: 8 * 1024 * 1024 }
const SHOWN_MAX = 100
/** A stream keeps only the start of a long event id. */
const ID_PREFIX_LENGTH = 100

/**
 * Finds the events of a tag, or of an aggregate in a classic context, that persistent streams have parked or are stuck at. Their error
 * texts may quote events, so the caller must be allowed to read those.
 */
export async function readUnhandled(
  store: ContextStore,
  { tag, aggregate = '' }: PageRequest
): Promise<NonNullable<EventPage['unhandled']>> {
  const all: UnhandledEvent[] = []
  // Without a type, the token of a stuck event is only a lower bound.
  for (const stream of store.feature(streamFeature).statuses())
    all.push(...stuckEvents(stream).filter(({ type }) => type !== ''), ...parkedEvents(stream))
  if (all.length === 0) return { count: 0, events: [] }
  const isOwn = await (tag === undefined ? matchAggregate(store, aggregate) : matchTag(store, tag))
  const own = all.filter(isOwn).sort((one, other) => one.token - other.token)
  return { count: own.length, events: own.slice(0, SHOWN_MAX) }
}

async function matchTag(store: ContextStore, tag: string) {
  const { before } = await store
    .feature(dcbFeature)
    .reads.tokensAround(criteriaOf(tag), undefined, LIMITS.events)
  const tokens = new Set(before)
  return ({ token }: UnhandledEvent) => tokens.has(token)
}

/** The aggregate index has no tokens, so this compares the ids of the events. */
async function matchAggregate(store: ContextStore, aggregateId: string) {
  const aggregates = store.feature(aggregateFeature)
  const initialSequence = Math.max(
    await aggregates.firstRemainingSequence(aggregateId),
    (await aggregates.highestSequence(aggregateId)) + 1 - LIMITS.events
  )
  const ids = new Set<string>()
  let bytes = 0
  for await (const batch of aggregates.events({
    aggregateId,
    initialSequence,
    maxSequence: initialSequence + LIMITS.events
  })) {
    for (const event of batch) {
      ids.add(readEventContent(event).event.messageIdentifier.slice(0, ID_PREFIX_LENGTH))
      bytes += event.length
    }
    if (bytes > LIMITS.bytes) break
  }
  return ({ id }: UnhandledEvent) => ids.has(id)
}
