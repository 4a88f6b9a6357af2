import { encodeKeyValuePair, FieldReader, readAggregateKey, wrapMessage } from '../../../wire/index.js'
import { isTagged, withoutFormatByte } from '../../core/append/stored-event.js'
import {
  AGGREGATE_TAG_KEY,
  decodeTagKey,
  encodeTerm,
  eventName,
  readTagTerm,
  TaggedEventField,
  type Term
} from '../../core/tags/terms.js'

/** The name and tags of an event: everything that criteria can match. */
export interface EventTags {
  readonly name: Term
  /** The distinct tags, each as an encoded `Tag`. */
  readonly tags: Map<Term, Buffer>
}

/** Returns the name and tags that an event was stored with. */
export function storedTags(stored: Buffer): EventTags {
  const message = withoutFormatByte(stored)
  return { name: eventName(stored), tags: isTagged(stored) ? readTags(message) : aggregateTags(message) }
}

/** Returns the tags that clients can see, each as an encoded `Tag`. The internal aggregate tag is omitted. */
export function visibleTags({ tags }: EventTags): Buffer[] {
  return [...tags].filter(([term]) => !decodeTagKey(term)?.equals(AGGREGATE_TAG_KEY)).map(([, tag]) => tag)
}

/** Reads the tags of an encoded `TaggedEvent`, `AddTagsRequest` or `RemoveTagsRequest`. */
export function readTags(message: Buffer): Map<Term, Buffer> {
  const tags = new Map<Term, Buffer>()
  const reader = new FieldReader(message)
  while (reader.find(TaggedEventField.tag)) {
    const tag = reader.view()
    tags.set(readTagTerm(new FieldReader(tag)), tag)
  }
  return tags
}

/** Encodes a name and tags as `u8 length`, the name, and the tags in `TaggedEvent` format. */
export function encodeEventTags({ name, tags }: EventTags): Buffer {
  const fields = [...tags.values()].map(tag => wrapMessage(TaggedEventField.tag >>> 3, tag))
  return Buffer.concat([Buffer.of(name.length), Buffer.from(name, 'latin1'), ...fields])
}

export function decodeEventTags(bytes: Buffer): EventTags {
  const tagsAt = 1 + bytes.readUInt8(0)
  return { name: bytes.toString('latin1', 1, tagsAt), tags: readTags(bytes.subarray(tagsAt)) }
}

/** Returns the tags of an `encodeEventTags` result, in `TaggedEvent` format. */
export function withoutName(bytes: Buffer): Buffer {
  return bytes.subarray(1 + bytes.readUInt8(0))
}

function aggregateTags(event: Buffer): Map<Term, Buffer> {
  const aggregate = readAggregateKey(event)
  if (aggregate === undefined) return new Map()
  const { type, id } = aggregate
  return new Map([type, AGGREGATE_TAG_KEY].map(key => [encodeTerm(id, key), encodeKeyValuePair(key, id)]))
}
