import {
  type AggregateKey,
  ClassicTag,
  DcbTag,
  type Envelope,
  encodeAggregateFields,
  FieldReader,
  PayloadTag,
  READ,
  readAggregateKey,
  readEmbeddedMessage,
  type ScannedEvent,
  scanEvent,
  toClassicEvent,
  toDcbEvent,
  WRITTEN,
  withEmbeddedMessage,
  withInt64,
  withTimestamp,
  wrapMessage
} from '../../../wire/index.js'

/**
 * Events are stored in three forms. A *classic* event is a plain `Event` of event.proto. DCB contexts use the other two forms, which start
 * with a marker byte that no protobuf message starts with. This marker denotes a *tagged* event: a `TaggedEvent` of dcb.proto.
 */
const TAGGED = 0
/** Marks a *positioned* event: an `Event` of event.proto from the aggregate API. Its token serves as its sequence number. */
const POSITIONED = 1
/** The field number and protobuf tag of `TaggedEvent.event`, and the protobuf tag of `Event.timestamp` (dcb.proto). */
const EVENT_FIELD = 1
const EVENT_TAG = 10
const TIMESTAMP_TAG = 16
/** The tags of the message that holds an event's type, and of the type in it. */
const TYPE_TAGS = {
  tagged: { outer: EVENT_TAG, inner: DcbTag.name },
  classic: { outer: ClassicTag.payload, inner: PayloadTag.type }
}
const NOTHING = Buffer.alloc(0)

/** Returns whether the stored event in `[start, end)` has tags instead of an aggregate. */
export function isTagged(bytes: Buffer, start = 0, end = bytes.length): boolean {
  return start < end && bytes[start] === TAGGED
}

/** Returns whether the stored event in `[start, end)` has no marker byte. The aggregate index covers only such events. */
export function isClassic(bytes: Buffer, start = 0, end = bytes.length): boolean {
  return start === end || bytes[start]! > POSITIONED
}

/** Returns whether a stored event was appended to a DCB context through the aggregate API. */
export function isAggregateApiEvent(stored: Buffer): boolean {
  return stored[0] === POSITIONED
}

export function encodeTaggedEvent(taggedEvent: Buffer): Buffer {
  return withMarker(TAGGED, taggedEvent)
}

/** Returns the form in which a DCB context stores an `Event` of event.proto. */
export function encodeAggregateApiEvent(event: Buffer): Buffer {
  return withMarker(POSITIONED, event)
}

/** Returns the protobuf message of a stored event of any form. */
export function withoutFormatByte(stored: Buffer): Buffer {
  return isClassic(stored) ? stored : stored.subarray(1)
}

/** Converts an `Event` of dcb.proto to the stored form, with an empty set of tags. */
export function encodeWithEmptyTags(event: Buffer): Buffer {
  return encodeTaggedEvent(wrapMessage(EVENT_FIELD, event))
}

/** Extracts the `Event` of dcb.proto from a tagged event, byte for byte as the client sent it. */
export function withoutTags(stored: Buffer): Buffer {
  return readEmbeddedMessage(stored.subarray(1), EVENT_FIELD) ?? NOTHING
}

/** Returns a copy of a tagged event with the same tags, but a different `Event` of dcb.proto. */
export function withDcbEvent(stored: Buffer, event: Buffer): Buffer {
  return encodeTaggedEvent(withEmbeddedMessage(stored.subarray(1), EVENT_FIELD, event))
}

/** Like `scanEvent`, for a stored event of any form. */
export function scanStoredEvent(stored: Buffer): ScannedEvent {
  return isClassic(stored) ? scanEvent(stored) : scanDcbStoredEvent(stored, 0, stored.length)
}

/** Scans a tagged or positioned event. These are not in the aggregate index, so only the timestamp is read. */
export function scanDcbStoredEvent(bytes: Buffer, start: number, end: number): ScannedEvent {
  const reader = new FieldReader(bytes, start + 1, end)
  let timestampMs = 0
  if (bytes[start] === POSITIONED) timestampMs = scanEvent(bytes.subarray(start + 1, end)).timestampMs
  else if (reader.find(EVENT_TAG)) {
    const event = reader.message()
    while (event.find(TIMESTAMP_TAG)) timestampMs = event.int64()
  }
  return { aggregateIdentifier: '', sequenceNumber: 0, isDomainEvent: false, timestampMs }
}

/** Returns the payload type or the name of the stored event in `[start, end)`, whatever its form. Invalid UTF-8 is replaced. */
export function readStoredType(bytes: Buffer, start = 0, end = bytes.length): string {
  const { outer, inner } = isTagged(bytes, start, end) ? TYPE_TAGS.tagged : TYPE_TAGS.classic
  const fields = new FieldReader(bytes, isClassic(bytes, start, end) ? start : start + 1, end)
  let type = ''
  // Repeated messages are merged, and the last value wins.
  while (fields.find(outer))
    for (const message = fields.message(); message.find(inner);) type = message.recurringString(false)
  return type
}

/** Returns a copy of a stored event of any form with a new timestamp. Used when a scheduled event is published. */
export function withPublishTime(stored: Buffer, timestampMs: number): Buffer {
  if (isClassic(stored)) return withTimestamp(stored, timestampMs)
  if (isAggregateApiEvent(stored))
    return encodeAggregateApiEvent(withTimestamp(withoutFormatByte(stored), timestampMs))
  return withDcbEvent(stored, withInt64(withoutTags(stored), TIMESTAMP_TAG, timestampMs))
}

/** Turns the envelope of a protobuf message into that of a stored event with a marker byte. */
export function inStoredEvent(inner: Envelope): Envelope {
  return stored => {
    const content = stored.subarray(1)
    const { message, seal } = inner(content)
    return {
      message,
      seal() {
        const sealed = seal()
        return sealed === content ? stored : withMarker(stored[0]!, sealed)
      }
    }
  }
}

/** The envelope of a stored event of any form, for read hooks. */
export const STORED_EVENT: Envelope = stored =>
  (isClassic(stored) ? READ.event : inStoredEvent(isTagged(stored) ? READ.taggedEvent : READ.event))(stored)

/** Returns the envelope of a scheduled event or a replacement in stored form, for write hooks. */
export function stagedEnvelope(kind: 'scheduled' | 'replacement', stored: Buffer): Envelope {
  if (isClassic(stored)) return WRITTEN[kind]
  const tagged = kind === 'scheduled' ? WRITTEN.taggedScheduled : WRITTEN.taggedReplacement
  return inStoredEvent(isTagged(stored) ? tagged : WRITTEN[kind])
}

function withMarker(marker: number, message: Buffer): Buffer {
  const stored = Buffer.allocUnsafe(1 + message.length)
  stored[0] = marker
  stored.set(message, 1)
  return stored
}

/** Protobuf tag of `Event.aggregate_sequence_number` (event.proto). */
const SEQUENCE_TAG = 24

/**
 * Converts a stored event of any form to an `Event` of event.proto. In a DCB context, the event's token serves as its sequence number. Tag
 * changes made after the append are ignored, so an event always belongs to the same aggregate.
 */
export function asClassicEvent(stored: Buffer, token: number): Buffer {
  if (isClassic(stored)) return stored
  const event = withoutFormatByte(stored)
  if (isTagged(stored)) return toClassicEvent(event, token)
  return readAggregateKey(event) === undefined ? event : withInt64(event, SEQUENCE_TAG, token)
}

/** Like `asClassicEvent`, but the caller chooses the aggregate, because an event can be tagged with several aggregates. */
export function asAggregateEvent(aggregate: AggregateKey, stored: Buffer, token: number): Buffer {
  const event = withoutFormatByte(stored)
  if (isTagged(stored)) return toClassicEvent(event, token, aggregate)
  if (readAggregateKey(event)?.id.equals(aggregate.id)) return asClassicEvent(stored, token)
  return Buffer.concat([event, encodeAggregateFields(aggregate, token)])
}

/** Converts a stored event of any form to an `Event` of dcb.proto. */
export function asDcbEvent(stored: Buffer): Buffer {
  return isTagged(stored) ? withoutTags(stored) : toDcbEvent(withoutFormatByte(stored))
}
