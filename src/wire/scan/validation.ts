import { isUtf8 } from 'node:buffer'
import { messageFields } from '../generated/fields.js'
import { MalformedMessageError } from '../malformed-message-error.js'
import { ServerError } from '../server-error.js'
import { WireType } from './field-reader.js'

/** The most entries that the maps and repeated fields of one message may have in total. Receivers create an object for each. */
export const ENTRIES_MAX = 10_000

/** The most unknown fields and repetitions of singular fields in one message. Both are legal, but only a newer protocol needs any. */
export const EXTRA_FIELDS_MAX = 100

/** Protobuf libraries stop at a nesting depth of 64 or 100, which includes the envelopes around a message. */
const GROUP_DEPTH_MAX = 16

/** From this length, the native UTF-8 check is worth the cost of calling it. */
const NATIVE_UTF8_BYTES_MIN = 128

/** The name of a message type, without the package prefix `io.axoniq.axonserver.grpc.`. */
export type MessageType = keyof typeof messageFields

/** The rules for one message type. Obtain it from `messageSchema`. */
export interface MessageSchema {
  readonly name: string
  /** Indexed by field number. */
  readonly fields: ReadonlyArray<FieldRule | undefined>
  /** The `bit` of each field that must be present. */
  readonly requiredBits: number
}

interface FieldRule {
  readonly name: string
  readonly wireType: number
  readonly isString: boolean
  readonly isVarint32: boolean
  readonly isMap: boolean
  /** Identifies a singular field in a bit set. It is 0 for a repeated field. */
  readonly bit: number
  readonly message: MessageSchema | undefined
}

const SCALAR_WIRE_TYPES: Readonly<Record<string, number>> = {
  string: WireType.lengthDelimited,
  bytes: WireType.lengthDelimited,
  varint32: WireType.varint,
  varint64: WireType.varint,
  fixed64: WireType.fixed64,
  fixed32: WireType.fixed32
}

/** Builds the rules for a message type from the tables that are generated from `proto/`. Call it once, and keep the result. */
export function messageSchema(type: MessageType): MessageSchema {
  const fields: Array<FieldRule | undefined> = []
  let requiredBits = 0
  const declarations = messageFields[type].split(', ').filter(declaration => declaration !== '')
  if (declarations.length > 30) throw new Error(`${type} has too many fields for a bit set`)
  for (const [index, declaration] of declarations.entries()) {
    const [number, name, fieldType, label] = declaration.split(' ') as [string, string, string, string?]
    const scalarWireType = SCALAR_WIRE_TYPES[fieldType]
    while (fields.length < Number(number)) fields.push(undefined)
    fields[Number(number)] = {
      name: `${type}.${name}`,
      wireType: scalarWireType ?? WireType.lengthDelimited,
      isString: fieldType === 'string',
      isVarint32: fieldType === 'varint32',
      isMap: fieldType.startsWith(`${type}.`) && fieldType.endsWith('Entry'),
      bit: label === 'repeated' ? 0 : 1 << index,
      message: scalarWireType === undefined ? messageSchema(fieldType as MessageType) : undefined
    }
    if (label === 'required') requiredBits |= 1 << index
  }
  return { name: type, fields, requiredBits }
}

/** Like `messageSchema`, but without rules for the embedded messages. The caller must validate each of those before it reads it. */
export function shallowSchema(type: MessageType): MessageSchema {
  const schema = messageSchema(type)
  return { ...schema, fields: schema.fields.map(rule => rule && { ...rule, message: undefined }) }
}

/**
 * Checks that every protobuf library can decode the message in `bytes[start, end)`, and can afford to. Takes linear time, and allocates
 * only to check a long string. Returns the number of entries in its maps and repeated fields. Call it before anything else reads the
 * message, because it stops at the first excess field, whereas a scan would visit millions.
 *
 * Throws `MalformedMessageError` for invalid protobuf, and for input on which some library fails:
 * - a known field with the wrong wire type, a padded 32-bit varint, or a map entry without its message (protobuf.js);
 * - a string that is not UTF-8 (protobuf-java);
 * - a varint that overflows 64 bits (Go, Rust).
 *
 * Throws AXONIQ-2001 if the message, with those embedded in it, exceeds `ENTRIES_MAX` or `EXTRA_FIELDS_MAX`.
 */
export function validateMessage(bytes: Buffer, schema: MessageSchema, start = 0, end = bytes.length): number {
  return validate(bytes, schema, start, end, undefined)
}

/** A limit on the total number of entries in the repeated fields of a message, other than its maps. */
export interface ListLimit {
  readonly entriesMax: number
  error(): Error
}

/** Like `validateMessage`, for a message whose lists have a limit of their own. Only map entries count toward `ENTRIES_MAX` and the result. */
export function validateMessageWithLists(bytes: Buffer, schema: MessageSchema, limit: ListLimit): number {
  return validate(bytes, schema, 0, bytes.length, limit)
}

function validate(
  bytes: Buffer,
  schema: MessageSchema,
  start: number,
  end: number,
  listLimit: ListLimit | undefined
): number {
  cursor.position = start
  cursor.entries = 0
  cursor.listEntries = 0
  cursor.listLimit = listLimit
  cursor.extraFields = 0
  validateFields(bytes, schema, end)
  return cursor.entries
}

/** The state of the validation in progress. */
class Cursor {
  position = 0
  field = 0
  entries = 0
  listEntries = 0
  listLimit: ListLimit | undefined
  extraFields = 0
}

/** One instance is enough, because validation is synchronous and never nested. */
const cursor = new Cursor()

function validateFields(bytes: Buffer, schema: MessageSchema, end: number): void {
  const { fields, requiredBits } = schema
  let seenBits = 0
  while (cursor.position < end) {
    const tag = readTag(bytes, end)
    const rule = tag >>> 3 < fields.length ? fields[tag >>> 3] : undefined
    if (rule === undefined) {
      skipUnknownField(bytes, tag, end, schema, 0)
      continue
    }
    if ((tag & 7) !== rule.wireType)
      throw malformed(`${rule.name} has wire type ${tag & 7} instead of ${rule.wireType}`)
    if (rule.bit === 0) countEntry(rule)
    else if ((seenBits & rule.bit) !== 0) countExtraField(rule.name)
    seenBits |= rule.bit
    if (rule.wireType === WireType.lengthDelimited) {
      const valueEnd = readValueEnd(bytes, end)
      if (rule.message !== undefined) validateFields(bytes, rule.message, valueEnd)
      else if (rule.isString && !isText(bytes, cursor.position, valueEnd))
        throw malformed(`${rule.name} is not valid UTF-8`)
      cursor.position = valueEnd
    } else if (rule.wireType === WireType.varint) {
      const length = skipVarint(bytes, end)
      // A negative int32 has ten bytes. protobuf.js assumes that anything longer than five bytes is one.
      if (rule.isVarint32 && length > 5 && length < 10) throw malformed(`${rule.name} exceeds 32 bits`)
    } else skipFixed(rule.wireType, end)
  }
  if ((seenBits & requiredBits) !== requiredBits) throw malformed(`a ${schema.name} has no value`)
}

function skipUnknownField(
  bytes: Buffer,
  tag: number,
  end: number,
  owner: MessageSchema,
  depth: number
): void {
  countExtraField(owner.name)
  const wireType = tag & 7
  if (wireType === WireType.lengthDelimited) cursor.position = readValueEnd(bytes, end)
  else if (wireType === WireType.varint) skipVarint(bytes, end)
  else if (wireType === WireType.fixed64 || wireType === WireType.fixed32) skipFixed(wireType, end)
  else if (wireType === WireType.startGroup) {
    if (depth >= GROUP_DEPTH_MAX) throw malformed('groups are nested too deeply')
    const endTag = tag - WireType.startGroup + WireType.endGroup
    for (let inner = readTag(bytes, end); inner !== endTag; inner = readTag(bytes, end))
      skipUnknownField(bytes, inner, end, owner, depth + 1)
  } else throw malformed(`wire type ${wireType} is not allowed here`)
}

function countEntry(rule: FieldRule): void {
  const { listLimit } = cursor
  if (listLimit !== undefined && !rule.isMap) {
    if (++cursor.listEntries > listLimit.entriesMax) throw listLimit.error()
  } else if (++cursor.entries > ENTRIES_MAX)
    throw new ServerError(
      'AXONIQ-2001',
      `A message may have at most ${ENTRIES_MAX} entries in its metadata and other lists, and ${rule.name} exceeds that. Move the data to the payload`
    )
}

function countExtraField(where: string): void {
  if (++cursor.extraFields > EXTRA_FIELDS_MAX)
    throw new ServerError(
      'AXONIQ-2001',
      `A message may have at most ${EXTRA_FIELDS_MAX} fields that are unknown or set more than once, and ${where} exceeds that. Check how the client encodes it`
    )
}

function readTag(bytes: Buffer, end: number): number {
  const tag = readUint32(bytes, end)
  cursor.field = tag >>> 3
  if (tag < 8) throw malformed('a field number is out of range')
  return tag
}

/** Reads the length of a length-delimited value, and returns the offset at which the value ends. */
function readValueEnd(bytes: Buffer, end: number): number {
  const length = readUint32(bytes, end)
  if (length > end - cursor.position) throw malformed('a length exceeds the remaining bytes')
  return cursor.position + length
}

function readUint32(bytes: Buffer, end: number): number {
  const { position } = cursor
  if (position < end && bytes[position]! < 0x80) {
    cursor.position = position + 1
    return bytes[position]!
  }
  if (position + 1 < end && bytes[position + 1]! < 0x80) {
    cursor.position = position + 2
    return (bytes[position]! & 0x7f) | (bytes[position + 1]! << 7)
  }
  return readLongUint32(bytes, end)
}

function readLongUint32(bytes: Buffer, end: number): number {
  const start = cursor.position
  const length = skipVarint(bytes, end)
  if (length > 5 || (length === 5 && bytes[start + 4]! > 0x0f))
    throw malformed('a tag or a length exceeds 32 bits')
  let value = 0
  for (let i = 0; i < length; i++) value |= (bytes[start + i]! & 0x7f) << (7 * i)
  return value >>> 0
}

/** Returns the length of the varint in bytes. */
function skipVarint(bytes: Buffer, end: number): number {
  const start = cursor.position
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!
    if (at - start === 9 && byte > 1) throw malformed('a varint exceeds 64 bits')
    if (byte < 0x80) {
      cursor.position = at + 1
      return at + 1 - start
    }
  }
  throw malformed('the message ends in the middle of a field')
}

function skipFixed(wireType: number, end: number): void {
  const length = wireType === WireType.fixed64 ? 8 : 4
  if (length > end - cursor.position) throw malformed('a fixed-width value is truncated')
  cursor.position += length
}

/** Returns whether `bytes[start, end)` is valid UTF-8. */
export function isText(bytes: Buffer, start: number, end: number): boolean {
  if (end - start >= NATIVE_UTF8_BYTES_MIN) return isUtf8(bytes.subarray(start, end))
  let at = start
  // Nearly all strings are ASCII, and checking four bytes with one branch is twice as fast.
  while (at + 4 <= end && (bytes[at]! | bytes[at + 1]! | bytes[at + 2]! | bytes[at + 3]!) < 0x80) at += 4
  while (at < end) {
    const length = bytes[at]! < 0x80 ? 1 : multibyteLength(bytes, at, end)
    if (length === 0) return false
    at += length
  }
  return true
}

/** Returns the length of the multibyte UTF-8 sequence at `at`, or 0 if it is invalid (RFC 3629 §4). */
function multibyteLength(bytes: Buffer, at: number, end: number): number {
  const first = bytes[at]!
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
  if (first < 0xc2 || first > 0xf4 || at + length > end) return 0
  const secondMin = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80
  const secondMax = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf
  if (bytes[at + 1]! < secondMin || bytes[at + 1]! > secondMax) return 0
  for (let i = 2; i < length; i++) if ((bytes[at + i]! & 0xc0) !== 0x80) return 0
  return length
}

function malformed(reason: string): MalformedMessageError {
  return new MalformedMessageError(reason, cursor.field, cursor.position)
}
