import { isDeepStrictEqual } from 'node:util'
import { Event as DcbEvent } from '../../../src/wire/generated/dcb.js'
import { Event } from '../../../src/wire/generated/event.js'
import { ClassicTag, LastFields, readAggregateKey, toDcbEvent, withInt64 } from '../../../src/wire/index.js'
import { aggregateTags, classicView, type LogEvent } from './event-log.js'

/**
 * Recovers the original of an event in a DCB context. The protocol presents each event through both APIs, and does not say which one it
 * was appended with (ADR 21). The original is the view from which the other can be derived. If that holds for both, either preserves what
 * clients see.
 *
 * @param tagged The event as the DCB API presents it, with its tags.
 * @param classic The same event as the aggregate API presents it.
 * @param first The original of the event with token 0, unless that is this event or has been deleted.
 */
export function recoverOriginal(tagged: LogEvent, classic: Buffer, first: LogEvent | undefined): LogEvent {
  return isFromAggregateApi(tagged, classic, first) ? { ...tagged, api: 'aggregate', bytes: classic } : tagged
}

function isFromAggregateApi(tagged: LogEvent, classic: Buffer, first: LogEvent | undefined): boolean {
  const { token } = tagged
  if (!isEqual(DcbEvent, toDcbEvent(classic), tagged.bytes)) return false
  const aggregate = readAggregateKey(classic)
  const fields = new LastFields(classic)
  if (aggregate !== undefined) {
    const isFromBeforeConversion = fields.int64(ClassicTag.sequence) !== token
    // Myelin puts the sequence number last when it assigns one to an event of the aggregate API, but not in a translation.
    if (isFromBeforeConversion || withInt64(classic, ClassicTag.sequence, token).equals(classic)) return true
  }
  // The current tags say nothing about the original, because they can be changed.
  const translation = classicView({ ...tagged, tags: aggregateTags(classic) })
  if (!isEqual(Event, translation, classic)) return true
  if (aggregate === undefined && tagged.tags!.length > 0) return false
  // Both views are complete. The choice still matters in a converted context, where no tagged event may precede a classic one. A classic
  // event's sequence number equals its token only while the context has a single aggregate, so the first event decides.
  if (token === 0) return !fields.has(ClassicTag.sequence)
  return (
    first?.api === 'aggregate' &&
    (aggregate === undefined || isDeepStrictEqual(aggregate, readAggregateKey(first.bytes)))
  )
}

function isEqual(codec: { decode(bytes: Buffer): unknown }, one: Buffer, other: Buffer): boolean {
  return one.equals(other) || isDeepStrictEqual(codec.decode(one), codec.decode(other))
}
