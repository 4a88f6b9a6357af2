import { createHash } from 'node:crypto'
import { FieldReader, readAggregateKey, readPayloadType } from '../../../wire/index.js'
import { isTagged, withoutMark } from '../append/stored-event.js'

/**
 * What an event can be found by: its name, or one of its tags. Each character is one byte. A name is one piece; a tag is two, the value
 * before the key, so that all tags with one value sort together. A piece is `u8 length, bytes`, or `0xff, SHA-256` of more than 200 bytes.
 */
export type Term = string

/** dcb.proto: the protobuf tags of the fields of `TaggedEvent`. */
export const TaggedEventField = { event: 10, tag: 18 } as const
const NAME = 26
const TagField = { key: 10, value: 18 } as const

/**
 * An event of an aggregate has its identifier under this key too, because reads name no type. Clients are not shown this tag. The key is
 * not UTF-8, so no type equals it.
 */
export const AGGREGATE_KEY = Buffer.of(0xff, 0xfe, 0x41)

const PIECE_BYTES_MAX = 200
const HASHED = 0xff
const HASH_BYTES = 32
const NO_NAME: Term = '\0'
const SCRATCH = Buffer.allocUnsafeSlow(2 * (1 + PIECE_BYTES_MAX))

/** The name and the tags with which an event was stored. A tag may occur twice. */
export function termsOf(stored: Buffer): Term[] {
  if (!isTagged(stored)) return aggregateTerms(withoutMark(stored))
  const terms = [NO_NAME]
  const reader = new FieldReader(stored, 1)
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === TaggedEventField.tag) terms.push(tagTerm(reader.message()))
    else if (field === TaggedEventField.event) {
      const event = reader.message()
      while (event.find(NAME)) terms[0] = nameTerm(event)
    } else reader.skip(field)
  }
  return terms
}

/** The term of a tag. Without a key: the term of a name, which is also how all tags with this value begin. */
export function termOf(value: Buffer, key?: Buffer): Term {
  const end = writePiece(value, [0, value.length], 0)
  return SCRATCH.toString('latin1', 0, key === undefined ? end : writePiece(key, [0, key.length], end))
}

/** The second piece of a tag; empty for a name. */
export function keyPiece(term: Term): string {
  const length = term.charCodeAt(0)
  return term.slice(1 + (length === HASHED ? HASH_BYTES : length))
}

/** Undefined when the term has only the hash of the key. */
export function keyOf(tag: Term): Buffer | undefined {
  return decodeKeyPiece(keyPiece(tag))
}

/** The key in a result of `keyPiece`; undefined when it has only the hash. */
export function decodeKeyPiece(piece: string): Buffer | undefined {
  return piece.charCodeAt(0) === HASHED ? undefined : Buffer.from(piece.slice(1), 'latin1')
}

/** Reads the text at the position of the reader. */
export function nameTerm(reader: FieldReader): Term {
  const start = reader.bytes()
  return SCRATCH.toString('latin1', 0, writePiece(reader.buffer, [start, reader.position], 0))
}

/** Reads a whole `Tag`. */
export function tagTerm(tag: FieldReader): Term {
  const { key, value } = scanTag(tag)
  return SCRATCH.toString('latin1', 0, writePiece(tag.buffer, key, writePiece(tag.buffer, value, 0)))
}

/** Reads a whole `Tag`, and returns the bytes of key and value together. */
export function tagBytes(tag: FieldReader): number {
  const { key, value } = scanTag(tag)
  return key[1] - key[0] + value[1] - value[0]
}

/** The terms of an `Event` of event.proto. */
function aggregateTerms(event: Buffer): Term[] {
  const name = termOf(readPayloadType(event))
  const aggregate = readAggregateKey(event)
  if (aggregate === undefined) return [name]
  return [name, termOf(aggregate.id, aggregate.type), termOf(aggregate.id, AGGREGATE_KEY)]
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

/** Returns the offset in `SCRATCH` behind the piece. */
function writePiece(source: Buffer, span: Span, offset: number): number {
  const start = span[0]
  const end = span[1]
  let at = offset + 1
  if (end - start > PIECE_BYTES_MAX) {
    SCRATCH[offset] = HASHED
    return at + createHash('sha256').update(source.subarray(start, end)).digest().copy(SCRATCH, at)
  }
  SCRATCH[offset] = end - start
  for (let i = start; i < end; i++) SCRATCH[at++] = source[i]!
  return at
}
