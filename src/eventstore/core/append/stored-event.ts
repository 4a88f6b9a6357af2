import {
  type EventHead,
  FieldReader,
  readEmbeddedMessage,
  scanEvent,
  withEmbeddedMessage,
  withInt64,
  withTimestamp,
  wrapMessage
} from '../../../wire/index.js'

/**
 * An event file holds three forms of events. A classic one is an `Event` of event.proto. A DCB context stores the other two, which begin
 * with a mark: a byte with which no protobuf message begins. After this one, a `TaggedEvent` of dcb.proto follows.
 */
const TAGGED = 0
/** An `Event` of event.proto follows, as an aggregate call has sent it. Readers get its token as its sequence number. */
const POSITIONED = 1
/** dcb.proto: `TaggedEvent.event`, as field number and as protobuf tag, and the protobuf tag of `Event.timestamp`. */
const EVENT_FIELD = 1
const EVENT_TAG = 10
const TIMESTAMP_TAG = 16
const NOTHING = Buffer.alloc(0)

/** Whether the stored event between `start` and `end` has tags instead of an aggregate. */
export function isTagged(bytes: Buffer, start = 0, end = bytes.length): boolean {
  return start < end && bytes[start] === TAGGED
}

/** Whether the stored event between `start` and `end` has no mark. Only such events are in the index of aggregates. */
export function isClassic(bytes: Buffer, start = 0, end = bytes.length): boolean {
  return start === end || bytes[start]! > POSITIONED
}

export function isPositioned(stored: Buffer): boolean {
  return stored[0] === POSITIONED
}

/** The stored form of an encoded `TaggedEvent`. */
export function storeTagged(taggedEvent: Buffer): Buffer {
  return withMark(TAGGED, taggedEvent)
}

/** The form in which a DCB context stores an `Event` of event.proto. */
export function storePositioned(event: Buffer): Buffer {
  return withMark(POSITIONED, event)
}

/** The protobuf message of a stored event of any form. */
export function withoutMark(stored: Buffer): Buffer {
  return isClassic(stored) ? stored : stored.subarray(1)
}

/** The stored form of an `Event` of dcb.proto that has no tags. */
export function storeWithoutTags(event: Buffer): Buffer {
  return storeTagged(wrapMessage(EVENT_FIELD, event))
}

/** The `Event` of dcb.proto within a stored event with tags, in the bytes that the client sent. */
export function withoutTags(stored: Buffer): Buffer {
  return readEmbeddedMessage(stored.subarray(1), EVENT_FIELD) ?? NOTHING
}

/** A stored event with the same tags, and this `Event` of dcb.proto. */
export function withEvent(stored: Buffer, event: Buffer): Buffer {
  return storeTagged(withEmbeddedMessage(stored.subarray(1), EVENT_FIELD, event))
}

/** Like `scanEvent`, for a stored event of any form. */
export function scanStored(stored: Buffer): EventHead {
  return isClassic(stored) ? scanEvent(stored) : scanMarked(stored, 0, stored.length)
}

/** An event with a mark is not in the index of aggregates, so only its timestamp is read. */
export function scanMarked(bytes: Buffer, start: number, end: number): EventHead {
  const reader = new FieldReader(bytes, start + 1, end)
  let timestampMs = 0
  if (bytes[start] === POSITIONED) timestampMs = scanEvent(bytes.subarray(start + 1, end)).timestampMs
  else if (reader.find(EVENT_TAG)) {
    const event = reader.message()
    while (event.find(TIMESTAMP_TAG)) timestampMs = event.int64()
  }
  return { aggregateIdentifier: '', sequenceNumber: 0, isDomainEvent: false, timestampMs, snapshot: false }
}

/** A scheduled event of any form as it is published. */
export function publishedAt(stored: Buffer, timestampMs: number): Buffer {
  if (isClassic(stored)) return withTimestamp(stored, timestampMs)
  if (isPositioned(stored)) return storePositioned(withTimestamp(withoutMark(stored), timestampMs))
  return withEvent(stored, withInt64(withoutTags(stored), TIMESTAMP_TAG, timestampMs))
}

function withMark(mark: number, message: Buffer): Buffer {
  const stored = Buffer.allocUnsafe(1 + message.length)
  stored[0] = mark
  stored.set(message, 1)
  return stored
}
