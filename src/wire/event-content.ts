import { decodeMessage } from './codec.js'
import { firstAggregate } from './event-translation.js'
import { Tag, TaggedEvent } from './generated/dcb.js'
import { Event } from './generated/event.js'
import { readTypedMap, type TypedValue } from './scan/typed-values.js'

/** event.proto: number of the field `Event.meta_data` */
const EVENT_META_DATA = 7

/** All that a stored event says, in one shape for events of aggregates and events with tags. */
export interface EventContent {
  readonly event: Omit<Event, 'metaData' | 'snapshot'>
  metaData(): Map<string, TypedValue>
  /** Each as `key=value`. */
  readonly tags: readonly string[]
}

/**
 * Decodes a stored event: an `Event`, the byte 0 and a `TaggedEvent`, or the byte 1 and an `Event`. The last two show `token` as their
 * sequence number. Throws a `MalformedMessageError`.
 */
export function readEventContent(stored: Buffer, token = 0): EventContent {
  if (stored[0] === 0) return readTagged(stored.subarray(1), token)
  const isPositioned = stored[0] === 1
  const bytes = isPositioned ? stored.subarray(1) : stored
  const event = decodeMessage(Event, bytes)
  const hasAggregate = event.aggregateType !== ''
  return {
    event: isPositioned && hasAggregate ? { ...event, aggregateSequenceNumber: token } : event,
    metaData: () => readTypedMap(bytes, EVENT_META_DATA),
    tags: hasAggregate ? [`${event.aggregateType}=${event.aggregateIdentifier}`] : []
  }
}

/** An encoded `Tag` as `key=value`. */
export function readTagText(tag: Buffer): string {
  return textOf(decodeMessage(Tag, tag))
}

function textOf({ key, value }: Tag): string {
  return `${key}=${value}`
}

function readTagged(tagged: Buffer, token: number): EventContent {
  const aggregate = firstAggregate(tagged)
  const { event, tag } = decodeMessage(TaggedEvent, tagged)
  return {
    event: {
      messageIdentifier: event?.identifier ?? '',
      aggregateIdentifier: aggregate?.id.toString() ?? '',
      aggregateSequenceNumber: aggregate === undefined ? 0 : token,
      aggregateType: aggregate?.type.toString() ?? '',
      timestamp: event?.timestamp ?? 0,
      payload: event && { type: event.name, revision: event.version, data: event.payload }
    },
    metaData: () => new Map(Object.entries(event?.metadata ?? {})),
    tags: tag.map(textOf)
  }
}
