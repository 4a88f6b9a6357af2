import { hash } from 'node:crypto'
import { FieldReader, readAggregateKey, readPayloadType } from '../../../wire/index.js'
import { isTagged, withoutFormatByte } from '../append/stored-event.js'

/**
 * An index term: an event's name, or one of its tags, as a latin1 string with one byte per character. A name term has one field. A tag term
 * has two fields, the value and then the key, so that all tags with the same value sort together. A field is `u8 length, bytes`, or `0xff,
 * SHA-256` if it is longer than 200 bytes.
 */
export type Term = string

/** A term as the bytes `bytes[start, end)`, for code that handles too many terms to create a string for each. */
export interface TermBytes {
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

export interface TermVisitor {
  /** `term` is valid only during the call. */
  visitTerm(term: TermBytes): void
}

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
const SCRATCH_TERM = { bytes: SCRATCH, start: 0, end: 0 }

/** Returns the terms of a stored event: its name, followed by the tags that it was stored with. Tags may be repeated. */
export function eventTerms(stored: Buffer): Term[] {
  const terms = [NO_NAME]
  visitEventTerms(stored, 0, stored.length, { visitTerm: term => terms.push(termOf(term)) })
  terms[0] = terms.pop()!
  return terms
}

/** Visits the tags and then the name of the stored event in `bytes[start, end)`. Returns the number of terms. */
export function visitEventTerms(bytes: Buffer, start: number, end: number, visitor: TermVisitor): number {
  if (!isTagged(bytes, start, end)) {
    const terms = aggregateTerms(withoutFormatByte(bytes.subarray(start, end)))
    for (const term of terms) visitor.visitTerm(termBytesOf(term))
    return terms.length
  }
  const reader = new FieldReader(bytes, start + 1, end)
  let count = 1
  let nameStart = 0
  let nameEnd = 0
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field !== TaggedEventField.tag && field !== TaggedEventField.event) {
      reader.skip(field)
      continue
    }
    reader.moveTo(reader.bytes(), reader.position)
    if (field === TaggedEventField.tag) {
      visitor.visitTerm(inScratch(writeTag(reader)))
      count++
    } else
      while (reader.find(NAME)) {
        nameStart = reader.bytes()
        nameEnd = reader.position
      }
    reader.moveTo(reader.end, end)
  }
  visitor.visitTerm(inScratch(writeField(bytes, nameStart, nameEnd, 0)))
  return count
}

export function termOf({ bytes, start, end }: TermBytes): Term {
  return bytes.toString('latin1', start, end)
}

/** The result is valid until the next call of any function in this module. */
export function termBytesOf(term: Term): TermBytes {
  for (let i = 0; i < term.length; i++) SCRATCH[i] = term.charCodeAt(i)
  return inScratch(term.length)
}

/** Returns a negative number if `a` sorts first, and 0 if the terms are equal. The order is that of the terms as strings. */
export function compareTerms(a: TermBytes, b: TermBytes): number {
  const { bytes: left, start: leftStart } = a
  const { bytes: right, start: rightStart } = b
  const length = Math.min(a.end - leftStart, b.end - rightStart)
  for (let i = 0; i < length; i++) {
    const difference = left[leftStart + i]! - right[rightStart + i]!
    if (difference !== 0) return difference
  }
  return a.end - leftStart - (b.end - rightStart)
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
  return start < 0 ? undefined : SCRATCH.toString('latin1', 0, writeField(event.buffer, start, end, 0))
}

/** Encodes the term of a tag, or of a name if `key` is absent. A name term is also a prefix of every tag term with the same value. */
export function encodeTerm(value: Buffer, key?: Buffer): Term {
  const end = writeField(value, 0, value.length, 0)
  return SCRATCH.toString('latin1', 0, key === undefined ? end : writeField(key, 0, key.length, end))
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
  return SCRATCH.toString('latin1', 0, writeField(reader.buffer, start, reader.position, 0))
}

/** Reads a whole `Tag` message, and returns its term. */
export function readTagTerm(tag: FieldReader): Term {
  return SCRATCH.toString('latin1', 0, writeTag(tag))
}

/** Reads a whole `Tag` message, and returns the combined length of its key and value, in bytes. */
export function tagBytes(tag: FieldReader): number {
  const { keyStart, keyEnd, valueStart, valueEnd } = scanTag(tag)
  return keyEnd - keyStart + valueEnd - valueStart
}

/** Returns the tags and then the name of an `Event` of event.proto. */
function aggregateTerms(event: Buffer): Term[] {
  const name = encodeTerm(readPayloadType(event))
  const aggregate = readAggregateKey(event)
  if (aggregate === undefined) return [name]
  return [encodeTerm(aggregate.id, aggregate.type), encodeTerm(aggregate.id, AGGREGATE_TAG_KEY), name]
}

function scanTag(tag: FieldReader) {
  const ranges = { keyStart: 0, keyEnd: 0, valueStart: 0, valueEnd: 0 }
  for (let field = tag.next(); field !== 0; field = tag.next()) {
    if (field === TagField.key) {
      ranges.keyStart = tag.bytes()
      ranges.keyEnd = tag.position
    } else if (field === TagField.value) {
      ranges.valueStart = tag.bytes()
      ranges.valueEnd = tag.position
    } else tag.skip(field)
  }
  return ranges
}

/** Reads a whole `Tag` message, writes its term to `SCRATCH`, and returns the length. */
function writeTag(tag: FieldReader): number {
  const { keyStart, keyEnd, valueStart, valueEnd } = scanTag(tag)
  return writeField(tag.buffer, keyStart, keyEnd, writeField(tag.buffer, valueStart, valueEnd, 0))
}

function inScratch(length: number): TermBytes {
  SCRATCH_TERM.end = length
  return SCRATCH_TERM
}

/** Writes `source[start, end)` as one field to `SCRATCH` at `offset`, and returns the offset just past it. */
function writeField(source: Buffer, start: number, end: number, offset: number): number {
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
