import {
  type EventHead,
  embeddedMessage,
  FieldReader,
  scanEvent,
  withEmbeddedMessage,
  withInt64,
  withTimestamp,
  wrapMessage
} from '../../wire/index.js'

/**
 * An event file holds two kinds of events: an `Event` of event.proto, or this byte followed by a `TaggedEvent` of dcb.proto. No protobuf
 * message begins with zero, so the first byte tells them apart.
 */
const TAGGED = 0
/** dcb.proto: `TaggedEvent.event`, as field number and as protobuf tag, and the protobuf tag of `Event.timestamp`. */
const EVENT_FIELD = 1
const EVENT_TAG = 10
const TIMESTAMP_TAG = 16
const NOTHING = Buffer.alloc(0)

/** Whether the stored event between `start` and `end` has tags instead of an aggregate. */
export function isTagged(bytes: Buffer, start = 0, end = bytes.length): boolean {
  return start < end && bytes[start] === TAGGED
}

/** The stored form of an encoded `TaggedEvent`. */
export function storeTagged(taggedEvent: Buffer): Buffer {
  const stored = Buffer.allocUnsafe(1 + taggedEvent.length)
  stored[0] = TAGGED
  stored.set(taggedEvent, 1)
  return stored
}

/** The stored form of an `Event` of dcb.proto that has no tags. */
export function storeWithoutTags(event: Buffer): Buffer {
  return storeTagged(wrapMessage(EVENT_FIELD, event))
}

/** The `Event` of dcb.proto within a stored event with tags, in the bytes that the client sent. */
export function withoutTags(stored: Buffer): Buffer {
  return embeddedMessage(stored.subarray(1), EVENT_FIELD) ?? NOTHING
}

/** A stored event with the same tags, and this `Event` of dcb.proto. */
export function withEvent(stored: Buffer, event: Buffer): Buffer {
  return storeTagged(withEmbeddedMessage(stored.subarray(1), EVENT_FIELD, event))
}

/** Like `scanEvent`, for a stored event of either kind. */
export function scanStored(stored: Buffer): EventHead {
  return isTagged(stored) ? scanTagged(stored, 0, stored.length) : scanEvent(stored)
}

/** An event with tags belongs to no aggregate, so only its timestamp is read. */
export function scanTagged(bytes: Buffer, start: number, end: number): EventHead {
  const reader = new FieldReader(bytes, start + 1, end)
  let timestampMs = 0
  if (reader.find(EVENT_TAG)) {
    const event = reader.message()
    while (event.find(TIMESTAMP_TAG)) timestampMs = event.int64()
  }
  return { aggregateIdentifier: '', sequenceNumber: 0, isDomainEvent: false, timestampMs, snapshot: false }
}

/** A scheduled event of either kind as it is published. */
export function publishedAt(stored: Buffer, timestampMs: number): Buffer {
  if (!isTagged(stored)) return withTimestamp(stored, timestampMs)
  return withEvent(stored, withInt64(withoutTags(stored), TIMESTAMP_TAG, timestampMs))
}
