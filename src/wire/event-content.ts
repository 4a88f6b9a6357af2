import { decodeMessage } from './codec.js'
import { deriveAggregateKey } from './event-translation.js'
import { Tag, TaggedEvent } from './generated/dcb.js'
import { Event } from './generated/event.js'
import { readTypedMap, type TypedValue } from './scan/typed-values.js'

/** Field number of `Event.meta_data` in event.proto. */
const EVENT_META_DATA = 7

/** The decoded content of a stored event. Classic and DCB events both use this representation. */
export interface EventContent {
  readonly event: Omit<Event, 'metaData' | 'snapshot'>
  metaData(): Map<string, TypedValue>
  /** The tags, each as `key=value`. */
  readonly tags: readonly string[]
}

/**
 * Decodes a stored event. It has one of three forms: a plain `Event`, a 0 byte followed by a `TaggedEvent`, or a 1 byte followed by an
 * `Event`. For the two prefixed forms, `token` is reported as the sequence number. Throws `MalformedMessageError`.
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

/** Decodes a `Tag` and formats it as `key=value`. */
export function readTagText(tag: Buffer): string {
  return formatTag(decodeMessage(Tag, tag))
}

function formatTag({ key, value }: Tag): string {
  return `${key}=${value}`
}

function readTagged(tagged: Buffer, token: number): EventContent {
  const aggregate = deriveAggregateKey(tagged)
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
    tags: tag.map(formatTag)
  }
}
