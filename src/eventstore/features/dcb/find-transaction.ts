import type { EventSegments } from '../../../storage/index.js'
import { FieldReader } from '../../../wire/index.js'
import { isTagged, scanStoredEvent, withoutTags } from '../../core/append/stored-event.js'
import type { AppendResult } from '../../core/feature.js'
import type { TimeSlicer } from '../../core/pacing/time-slicer.js'
import { eventTerms } from '../../core/tags/terms.js'
import { BYTES_PER_READ } from './index/match-reader.js'
import { type SearchScope, TagSearch } from './tag-search.js'

/** Protobuf tag of `Event.identifier` in dcb.proto. */
const IDENTIFIER = 10

/** Returns the identifier of a stored tagged event, or an empty string if it has none. */
export function readEventIdentifier(stored: Buffer): string {
  const reader = new FieldReader(withoutTags(stored))
  return reader.find(IDENTIFIER) ? reader.string() : ''
}

/** Finds these events, stored consecutively at or after `from`. Returns undefined if they are not stored. */
export async function findTransaction(
  { segments, index }: SearchScope,
  events: readonly Buffer[],
  { from, slicer }: { readonly from: number; readonly slicer: TimeSlicer }
): Promise<AppendResult | undefined> {
  const first = events[0]!
  const [name, ...tags] = eventTerms(first)
  const search = new TagSearch({ segments, index }, [{ names: [name!], tags }], slicer)
  for await (const found of search.events(from, segments.nextToken - events.length + 1)) {
    for (const { token, event } of found) {
      if (isSameEvent(event, first) && (await areStoredAt(segments, token, events)))
        return { firstToken: token, count: events.length }
    }
  }
  return undefined
}

async function areStoredAt(
  segments: EventSegments,
  token: number,
  events: readonly Buffer[]
): Promise<boolean> {
  const cursor = segments.cursor(token)
  for (let compared = 0; compared < events.length; ) {
    const run = await cursor.next(events.length - compared, BYTES_PER_READ)
    for (const event of run.events) if (!isSameEvent(event, events[compared++]!)) return false
  }
  return true
}

/** Compares only identifier and timestamp, because an interceptor may have modified the two attempts differently. */
function isSameEvent(a: Buffer, b: Buffer): boolean {
  return (
    isTagged(a) &&
    readEventIdentifier(a) === readEventIdentifier(b) &&
    scanStoredEvent(a).timestampMs === scanStoredEvent(b).timestampMs
  )
}
