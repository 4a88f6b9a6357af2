import { encodePair, FieldReader, readAggregateKey, wrapMessage } from '../../../wire/index.js'
import { isTagged, withoutMark } from '../../core/append/stored-event.js'
import {
  AGGREGATE_KEY,
  keyOf,
  TaggedEventField,
  type Term,
  tagTerm,
  termOf,
  termsOf
} from '../../core/tags/terms.js'

/** All that criteria can ask about one event. */
export interface EventTags {
  readonly name: Term
  /** Each tag once, as an encoded `Tag`. */
  readonly tags: Map<Term, Buffer>
}

/** Name and tags with which an event was stored. */
export function storedTags(stored: Buffer): EventTags {
  const message = withoutMark(stored)
  return { name: termsOf(stored)[0]!, tags: isTagged(stored) ? tagsIn(message) : aggregateTags(message) }
}

/** The tags that clients and people see, each as an encoded `Tag`. */
export function visibleTags({ tags }: EventTags): Buffer[] {
  return [...tags].filter(([term]) => !keyOf(term)?.equals(AGGREGATE_KEY)).map(([, tag]) => tag)
}

/** The tags of a `TaggedEvent`, `AddTagsRequest` or `RemoveTagsRequest`. */
export function tagsIn(message: Buffer): Map<Term, Buffer> {
  const tags = new Map<Term, Buffer>()
  const reader = new FieldReader(message)
  while (reader.find(TaggedEventField.tag)) {
    const tag = reader.view()
    tags.set(tagTerm(new FieldReader(tag)), tag)
  }
  return tags
}

/** `u8 length`, the name, then the tags as in a `TaggedEvent`. */
export function encodeEventTags({ name, tags }: EventTags): Buffer {
  const fields = [...tags.values()].map(tag => wrapMessage(TaggedEventField.tag >>> 3, tag))
  return Buffer.concat([Buffer.of(name.length), Buffer.from(name, 'latin1'), ...fields])
}

export function decodeEventTags(bytes: Buffer): EventTags {
  const tagsAt = 1 + bytes.readUInt8(0)
  return { name: bytes.toString('latin1', 1, tagsAt), tags: tagsIn(bytes.subarray(tagsAt)) }
}

function aggregateTags(event: Buffer): Map<Term, Buffer> {
  const aggregate = readAggregateKey(event)
  if (aggregate === undefined) return new Map()
  const { type, id } = aggregate
  return new Map([type, AGGREGATE_KEY].map(key => [termOf(id, key), encodePair(key, id)]))
}
