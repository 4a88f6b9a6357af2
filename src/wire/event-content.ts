import { decodeMessage } from './codec.js'
import { TaggedEvent } from './generated/dcb.js'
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

/** Decodes an `Event`, or a zero byte followed by a `TaggedEvent`. Throws a `MalformedMessageError`. */
export function readEventContent(stored: Buffer): EventContent {
  if (stored[0] !== 0)
    return {
      event: decodeMessage(Event, stored),
      metaData: () => readTypedMap(stored, EVENT_META_DATA),
      tags: []
    }
  const { event, tag } = decodeMessage(TaggedEvent, stored.subarray(1))
  return {
    event: {
      messageIdentifier: event?.identifier ?? '',
      aggregateIdentifier: '',
      aggregateSequenceNumber: 0,
      aggregateType: '',
      timestamp: event?.timestamp ?? 0,
      payload: event && { type: event.name, revision: event.version, data: event.payload }
    },
    metaData: () => new Map(Object.entries(event?.metadata ?? {})),
    tags: tag.map(({ key, value }) => `${key}=${value}`)
  }
}
