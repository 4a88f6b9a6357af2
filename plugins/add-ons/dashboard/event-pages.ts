import {
  aggregateFeature,
  type ContextStore,
  dcbFeature,
  encodeTerm,
  STORED_EVENT
} from '../../../src/eventstore/index.js'
import { ENTRIES_MAX, type InterceptedCall, readEventContent, scanEvent } from '../../../src/wire/index.js'
import type { EventPage, StoredEvent } from './state.js'

const PREVIEW_BYTES = 160
/** Maximum payload size in a page. With this limit, a page still fits into one peer message after Base64 encoding. */
const PAYLOAD_BYTES_MAX = 2 * 1024 * 1024
const TAG_SPLITS_MAX = 8
const BYTES_PER_READ = 1024 * 1024

/** A request for a page of events. It is sent between nodes as JSON. */
export interface PageRequest {
  readonly context: string
  /** The aggregate to read, or undefined for all events of the context. */
  readonly aggregate: string | undefined
  /** Selects the events with this tag, as `key=value`, instead of an aggregate. */
  readonly tag?: string | undefined
  /** Asks for the events that are related to the first one of the page, instead of the page. */
  readonly related?: boolean | undefined
  /** Also asks for the events of the tag or aggregate that persistent streams have not handled. */
  readonly unhandled?: boolean | undefined
  /** The first token or sequence number. If both `from` and `sinceMs` are undefined, the page holds the newest events. */
  readonly from: number | undefined
  /** If set, the page starts at the first event whose timestamp is at or after this time. Ignored for aggregates. */
  readonly sinceMs: number | undefined
  /** Maximum number of events. If 1, the event includes its metadata and up to 2 MiB of payload. Otherwise, payloads are only previews. */
  readonly count: number
}

/** Reads a page of events with raw payloads. `/v1/events` and `/v1/search` are unsuitable: their text payloads mangle binary data. */
export async function readPage(
  store: ContextStore,
  request: PageRequest,
  reader: InterceptedCall
): Promise<EventPage> {
  const { aggregate, tag, count } = request
  if (tag !== undefined) return readTagPage(store, tag, request, reader)
  if (aggregate !== undefined && store.feature(dcbFeature).isActive)
    return readDcbAggregatePage(store, aggregate, request, reader)
  const firstPosition =
    aggregate === undefined
      ? store.firstToken()
      : await store.feature(aggregateFeature).firstRemainingSequence(aggregate)
  const lastPosition = await (aggregate === undefined
    ? store.currentLastToken()
    : store.feature(aggregateFeature).highestSequence(aggregate))
  const requested = (await startPosition(store, request)) ?? lastPosition - count + 1
  const from = Math.max(firstPosition, requested)
  const to = Math.min(lastPosition, requested + count - 1)
  const events: StoredEvent[] = []
  const batches =
    aggregate === undefined
      ? byToken(store, from, to)
      : store.feature(aggregateFeature).events({
          aggregateId: aggregate,
          initialSequence: from,
          maxSequence: Math.max(1, to)
        })
  for await (const batch of batches) {
    for (const bytes of await reader.edit('read', STORED_EVENT, batch)) {
      const event = await describe(store, { token: from + events.length, stored: bytes }, count === 1)
      const position = aggregate === undefined ? from + events.length : event.sequence
      if (position <= to) events.push({ position, ...event })
    }
  }
  return { firstPosition, lastPosition, events }
}

/**
 * Finds a page in the tag index, and reads only its events. `firstPosition` and `lastPosition` are not those of the whole tag: they lie
 * outside the page if there is an earlier or a later match.
 */
async function readTagPage(
  store: ContextStore,
  tag: string,
  request: PageRequest,
  reader: InterceptedCall
): Promise<EventPage> {
  const { count } = request
  const criteria = criteriaOf(tag)
  const from = await startPosition(store, request)
  const { before, after } = await store.feature(dcbFeature).reads.tokensAround(criteria, from, 2 * count + 1)
  const tokens = [...before, ...after]
  const start = from === undefined ? Math.max(0, tokens.length - count) : before.length
  const events: StoredEvent[] = []
  for (const token of tokens.slice(start, start + count)) {
    const [stored] = await reader.edit('read', STORED_EVENT, await readRun(store, token, 1))
    events.push({ position: token, ...(await describe(store, { token, stored: stored! }, count === 1)) })
  }
  const lastPosition = tokens.at(-1) ?? -1
  const [previousPage = 0, nextPage = lastPosition + 1] = [tokens[start - count], tokens[start + count]]
  return { firstPosition: start > 0 ? 0 : (tokens[0] ?? 0), lastPosition, previousPage, nextPage, events }
}

/** Returns the criteria that select a tag, given as `key=value`. Both the key and the value may contain the separator. */
export function criteriaOf(tag: string) {
  return [...tag.matchAll(/=/g)].slice(0, TAG_SPLITS_MAX).map(({ index }) => ({
    tags: [encodeTerm(Buffer.from(tag.slice(index + 1)), Buffer.from(tag.slice(0, index)))],
    names: []
  }))
}

/**
 * Reads a page of an aggregate in a DCB context. DCB sequence numbers may have gaps, and the index can only be read forward. The whole
 * aggregate is therefore scanned to locate the page and its neighbours.
 */
async function readDcbAggregatePage(
  store: ContextStore,
  aggregate: string,
  { from, count }: PageRequest,
  reader: InterceptedCall
): Promise<EventPage> {
  const before: { token: number; position: number }[] = []
  const after: typeof before = []
  let firstPosition: number | undefined
  let lastPosition = -1
  for await (const found of store.feature(aggregateFeature).eventsWithTokens(aggregate, 0)) {
    for (const { token, event } of found) {
      const position = scanEvent(event).sequenceNumber
      firstPosition ??= position
      lastPosition = position
      if (from === undefined || position < from) before.push({ token, position })
      else if (after.length <= count) after.push({ token, position })
    }
    before.splice(0, before.length - 2 * count)
  }
  const events: StoredEvent[] = []
  for (const { token, position } of from === undefined ? before.splice(-count) : after.splice(0, count)) {
    const [stored] = await reader.edit('read', STORED_EVENT, await readRun(store, token, 1))
    events.push({ position, ...(await describe(store, { token, stored: stored! }, count === 1)) })
  }
  return {
    firstPosition: firstPosition ?? 0,
    lastPosition,
    previousPage: before.slice(-count)[0]?.position ?? 0,
    nextPage: after[0]?.position ?? lastPosition + 1,
    events
  }
}

async function startPosition(store: ContextStore, { aggregate, from, sinceMs }: PageRequest) {
  return from ?? (aggregate === undefined && sinceMs !== undefined ? store.tokenAt(sinceMs) : undefined)
}

/** Yields the stored events from `from` to `to`, inclusive. */
export async function* byToken(
  store: ContextStore,
  from: number,
  to: number
): AsyncGenerator<readonly Buffer[]> {
  for (let token = from; token <= to;) {
    const events = await readRun(store, token, to - token + 1)
    if (events.length === 0) return
    yield events
    token += events.length
  }
}

function readRun(store: ContextStore, token: number, countMax: number): Promise<readonly Buffer[]> {
  return store.read(async ({ segments }) => {
    const cursor = segments.cursor(token)
    try {
      return (await cursor.next(countMax, BYTES_PER_READ)).events
    } finally {
      cursor.close()
    }
  })
}

export async function describe(
  store: ContextStore,
  { token, stored }: { token: number; stored: Buffer },
  includesDetails: boolean
): Promise<Omit<StoredEvent, 'position'>> {
  const { event, metaData, tags } = readEventContent(stored, token)
  const { type = '', revision = '', data = Buffer.alloc(0) } = event.payload ?? {}
  return {
    id: event.messageIdentifier,
    aggregate: event.aggregateIdentifier,
    aggregateType: event.aggregateType,
    sequence: event.aggregateSequenceNumber,
    timestampMs: event.timestamp,
    type,
    revision,
    tags: store.feature(dcbFeature).isActive
      ? ((await store.feature(dcbFeature).tags.changed(token)) ?? tags)
      : [],
    metaData: includesDetails ? [...metaData(ENTRIES_MAX)].map(([key, value]) => [key, String(value)]) : [],
    payloadBytes: data.length,
    payloadBase64: Buffer.from(
      data.subarray(0, includesDetails ? PAYLOAD_BYTES_MAX : PREVIEW_BYTES)
    ).toString('base64')
  }
}
