import { hash } from 'node:crypto'
import { FieldReader, readAggregateKey, readPayloadType } from '../../../wire/index.js'
import { isTagged, withoutFormatByte } from '../append/stored-event.js'

/**
 * An index term: an event's name, or one of its tags, as a latin1 string with one byte per character. A name term has one field. A tag term
 * has two fields, the value and then the key, so that all tags with the same value sort together. A field is `u8 length, bytes`, or `0xff,
 * SHA-256` if it is longer than 200 bytes.
 */
export type Term = string

/** Protobuf tags of the fields of `TaggedEvent` (dcb.proto). */
export const TaggedEventField = { event: 10, tag: 18 } as const
const NAME = 26
const TagField = { key: 10, value: 18 } as const

/**
 * The key of a hidden tag whose value is the aggregate id. Aggregate reads need this tag because they do not specify an aggregate type. The
 * key is not valid UTF-8, so it cannot collide with an aggregate type.
 */
export const AGGREGATE_TAG_KEY = Buffer.of(0xff, 0xfe, 0x41)

const FIELD_BYTES_MAX = 200
const HASHED = 0xff
const HASH_BYTES = 32
const NO_NAME: Term = '\0'
const SCRATCH = Buffer.allocUnsafeSlow(2 * (1 + FIELD_BYTES_MAX))

/** Returns the terms of a stored event: its name, followed by the tags that it was stored with. Tags may be repeated. */
export function eventTerms(stored: Buffer): Term[] {
  if (!isTagged(stored)) return aggregateTerms(withoutFormatByte(stored))
  const terms = [NO_NAME]
  const reader = new FieldReader(stored, 1)
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === TaggedEventField.tag) terms.push(readTagTerm(reader.message()))
    else if (field === TaggedEventField.event) terms[0] = readEventName(reader.message()) ?? terms[0]!
    else reader.skip(field)
  }
  return terms
}

/** Returns the first of `eventTerms`, without reading the tags. */
export function eventName(stored: Buffer): Term {
  if (!isTagged(stored)) return encodeTerm(readPayloadType(withoutFormatByte(stored)))
  const reader = new FieldReader(stored, 1)
  let name = NO_NAME
  while (reader.find(TaggedEventField.event)) name = readEventName(reader.message()) ?? name
  return name
}

/** Reads a whole `Event` of dcb.proto. Only the last name becomes a term, because a stored event may repeat the field without limit. */
function readEventName(event: FieldReader): Term | undefined {
  let start = -1
  let end = 0
  while (event.find(NAME)) {
    start = event.bytes()
    end = event.position
  }
  return start < 0 ? undefined : SCRATCH.toString('latin1', 0, writeField(event.buffer, [start, end], 0))
}

/** Encodes the term of a tag, or of a name if `key` is absent. A name term is also a prefix of every tag term with the same value. */
export function encodeTerm(value: Buffer, key?: Buffer): Term {
  const end = writeField(value, [0, value.length], 0)
  return SCRATCH.toString('latin1', 0, key === undefined ? end : writeField(key, [0, key.length], end))
}

/** Returns the encoded key field of a tag's term, or an empty string for a name. */
export function termKeyField(term: Term): string {
  const length = term.charCodeAt(0)
  return term.slice(1 + (length === HASHED ? HASH_BYTES : length))
}

/** Returns the key of a tag, or undefined if the term holds only the hash of the key. */
export function decodeTagKey(tag: Term): Buffer | undefined {
  return decodeKeyField(termKeyField(tag))
}

/** Decodes a result of `termKeyField`. Returns undefined if the field holds only the hash of the key. */
export function decodeKeyField(field: string): Buffer | undefined {
  return field.charCodeAt(0) === HASHED ? undefined : Buffer.from(field.slice(1), 'latin1')
}

/** Reads the string at the reader's position, and returns it as the term of a name. */
export function readNameTerm(reader: FieldReader): Term {
  const start = reader.bytes()
  return SCRATCH.toString('latin1', 0, writeField(reader.buffer, [start, reader.position], 0))
}

/** Reads a whole `Tag` message, and returns its term. */
export function readTagTerm(tag: FieldReader): Term {
  const { key, value } = scanTag(tag)
  return SCRATCH.toString('latin1', 0, writeField(tag.buffer, key, writeField(tag.buffer, value, 0)))
}

/** Reads a whole `Tag` message, and returns the combined length of its key and value, in bytes. */
export function tagBytes(tag: FieldReader): number {
  const { key, value } = scanTag(tag)
  return key[1] - key[0] + value[1] - value[0]
}

/** Returns the terms of an `Event` of event.proto. */
function aggregateTerms(event: Buffer): Term[] {
  const name = encodeTerm(readPayloadType(event))
  const aggregate = readAggregateKey(event)
  if (aggregate === undefined) return [name]
  return [name, encodeTerm(aggregate.id, aggregate.type), encodeTerm(aggregate.id, AGGREGATE_TAG_KEY)]
}

type Span = readonly [start: number, end: number]
const EMPTY: Span = [0, 0]

function scanTag(tag: FieldReader): { key: Span; value: Span } {
  let key = EMPTY
  let value = EMPTY
  for (let field = tag.next(); field !== 0; field = tag.next()) {
    if (field === TagField.key) key = [tag.bytes(), tag.position]
    else if (field === TagField.value) value = [tag.bytes(), tag.position]
    else tag.skip(field)
  }
  return { key, value }
}

/** Writes one field to `SCRATCH` at `offset`, and returns the offset just past it. */
function writeField(source: Buffer, span: Span, offset: number): number {
  const start = span[0]
  const end = span[1]
  let at = offset + 1
  if (end - start > FIELD_BYTES_MAX) {
    SCRATCH[offset] = HASHED
    // A digest as a string needs no native allocation, which would take longer than the hashing.
    const digest = hash(
      'sha256',
      new Uint8Array(source.buffer, source.byteOffset + start, end - start),
      'binary'
    )
    for (let i = 0; i < HASH_BYTES; i++) SCRATCH[at++] = digest.charCodeAt(i)
    return at
  }
  SCRATCH[offset] = end - start
  for (let i = start; i < end; i++) SCRATCH[at++] = source[i]!
  return at
}
