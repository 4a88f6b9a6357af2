import { type ContextStore, NEVER_CANCELLED, passCost, STORED_EVENT } from '../../../src/eventstore/index.js'
import { ENTRIES_MAX, type InterceptedCall, readEventContent } from '../../../src/wire/index.js'
import { byToken, describe, type PageRequest, readPage } from './event-pages.js'
import { originOf } from './origin.js'
import type { EventPage, Relation, StoredEvent } from './state.js'

/** Metadata has no index, so the search stops at the first of these limits, in each direction. */
const LIMITS = { events: 10_000, bytes: 8 * 1024 * 1024 }
/** In each direction, and not counting the cause. */
const SHOWN_MAX = 25
const STEP_EVENTS_MAX = 256
const ID_CHARACTERS_MAX = 256

type Origin = ReturnType<typeof originOf>

/** Finds the nearby events that the metadata relates to one event. The page's first and last positions are the tokens that were searched. */
export async function readRelated(
  store: ContextStore,
  request: PageRequest,
  reader: InterceptedCall
): Promise<EventPage> {
  const [event] = (await readPage(store, { ...request, count: 1 }, reader)).events
  if (event === undefined) return { firstPosition: 0, lastPosition: -1, events: [] }
  const own = originOf(event.id, new Map(event.metaData))
  const ids = Object.values(own).flatMap(id =>
    id && id.length <= ID_CHARACTERS_MAX ? [Buffer.from(id)] : []
  )
  // The aggregate index has no tokens.
  const start = request.aggregate === undefined ? event.position : await store.tokenAt(event.timestampMs)
  // However many requests there are, they share one time slice per turn of the event loop with the context's other searches.
  const slicer = store.createTimeSlicer(NEVER_CANCELLED)
  // The permit is returned at once, because appends need one too, and must not wait for a slow read hook.
  const nextSlice = () => slicer.pause().finally(() => slicer.release())

  async function inspect(token: number, bytes: Buffer, found: StoredEvent[]): Promise<void> {
    if (slicer.spend(passCost(1, bytes.length))) await nextSlice()
    const stored = (await reader.edit('read', STORED_EVENT, [bytes]))[0]!
    const { event, metaData } = readEventContent(stored)
    const relation = relationOf(originOf(event.messageIdentifier, metaData(ENTRIES_MAX)), own)
    if (relation !== undefined && found.length < SHOWN_MAX + (relation === 'Cause' ? 1 : 0))
      found.push({ position: token, relation, ...(await describe(store, { token, stored }, false)) })
  }

  /** Events can only be read forward, so this moves outward in steps, which start small in case the events are large. */
  async function search(isBackward: boolean, available: number) {
    const found: StoredEvent[] = []
    let [count, bytes] = [0, 0]
    while (count < Math.min(available, LIMITS.events)) {
      const step = Math.min(count + 1, STEP_EVENTS_MAX, available - count, LIMITS.events - count)
      let token = isBackward ? start - count - step : start + count
      for await (const batch of byToken(store, token, token + step - 1)) {
        for (const stored of batch) {
          if (ids.some(id => stored.includes(id))) await inspect(token, stored, found)
          bytes += stored.length
          token++
        }
        if (bytes > LIMITS.bytes) return { found, count }
        await nextSlice()
      }
      count += step
    }
    return { found, count }
  }

  const before = await search(true, start - store.firstToken())
  const after = await search(false, store.lastToken() + 1 - start)
  const events = [...before.found, ...after.found].sort((a, b) => a.position - b.position)
  return { firstPosition: start - before.count, lastPosition: start + after.count - 1, events }
}

function relationOf(other: Origin, own: Origin): Relation | undefined {
  if (other.id === own.id) return undefined
  if (other.id === own.cause) return 'Cause'
  if (other.cause === own.id) return 'Effect'
  if (own.cause !== undefined && other.cause === own.cause) return 'Same cause'
  return other.request === own.request || other.id === own.request ? 'Same request' : undefined
}
