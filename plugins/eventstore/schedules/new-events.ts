import {
  checkDeliverableSize,
  dcbFeature,
  type EventStore,
  encodeTaggedEvent
} from '../../../src/eventstore/index.js'
import type { ScheduledEvent } from '../../../src/wire/generated/schedules.js'
import type { ServerCall } from '../../../src/wire/grpc/index.js'
import {
  DcbTag,
  encodeKeyValuePair,
  type FieldReader,
  readAggregateKey,
  readStringField,
  replaceFields,
  ServerError,
  TaggedTag,
  toDcbEvent,
  WRITTEN,
  wrapMessage
} from '../../../src/wire/index.js'
import type { EventServiceOptions } from '../methods.js'

/** The server sets the timestamp of a scheduled event when it publishes the event. */
const PUBLICATION_TIME_BYTES = 8
const TAG_PREFIX = 'myelin.tag.'

/** Checks an event that is to be scheduled, and passes it through the write hooks to `commit`, with the key of their plugins. */
export function admitEvent<Result>(
  eventStore: EventStore,
  { interception, messageBytesMax }: Pick<EventServiceOptions, 'messageBytesMax' | 'interception'>,
  call: ServerCall,
  content: ScheduledEvent['content'],
  commit: (event: Buffer | { tagged: Buffer }, key: string) => Promise<Result>
): Promise<Result> {
  if (content === undefined)
    throw new ServerError('AXONIQ-0001', 'The schedule request contains no event. Set the "event" field')
  const bytesMax = messageBytesMax - PUBLICATION_TIME_BYTES
  if (content.$case === 'event')
    return interception.write(call, WRITTEN.scheduled, [content.value], ([event], key) => {
      checkDeliverableSize('classicEvent', event!, bytesMax)
      return commit(event!, key)
    })
  const dcb = eventStore.get(call.context).feature(dcbFeature)
  dcb.validateEvent(content.value)
  return interception.write(call, WRITTEN.taggedScheduled, [content.value], ([tagged], key) => {
    if (tagged !== content.value) dcb.validateEvent(tagged!)
    checkDeliverableSize('taggedEvent', encodeTaggedEvent(tagged!), bytesMax)
    return commit({ tagged: tagged! }, key)
  })
}

/**
 * Turns each metadata entry `myelin.tag.KEY` of a validated event into a tag, because Axon's requests have no field for tags. An `Event` of
 * event.proto that has such an entry becomes a DCB event.
 */
export function withMetadataTags(event: Buffer, isDcb: boolean): ScheduledEvent['content'] {
  if (!isDcb && !event.includes(TAG_PREFIX)) return { $case: 'event', value: event }
  const tags: Buffer[] = []
  const takeTag = (field: number, reader: FieldReader) => {
    if (field !== DcbTag.metaData) return false
    const entry = reader.view()
    const key = readStringField(entry, 1)
    if (!key.startsWith(TAG_PREFIX)) return false
    const tag = encodeKeyValuePair(
      Buffer.from(key.slice(TAG_PREFIX.length)),
      Buffer.from(readStringField(entry, 2))
    )
    tags.push(wrapMessage(TaggedTag.tag >>> 3, tag))
    return true
  }
  const rest = replaceFields(isDcb ? event : toDcbEvent(event), takeTag, Buffer.alloc(0))
  if (!isDcb && tags.length === 0) return { $case: 'event', value: event }
  if (!isDcb && readAggregateKey(event) !== undefined)
    throw new ServerError(
      'AXONIQ-2311',
      'A scheduled event can have an aggregate or tags, but not both. Make the aggregate a tag'
    )
  return { $case: 'taggedEvent', value: Buffer.concat([wrapMessage(TaggedTag.event >>> 3, rest), ...tags]) }
}
