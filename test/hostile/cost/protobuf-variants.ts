import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { EXTRA_FIELDS_MAX } from '../../../src/wire/scan/validation.js'
import { MIB, type Variant } from './attack.js'

/** Leaves room for the rest of the message, and for the envelope that the node adds. */
const FILL_BYTES = 4 * MIB - 2048
/** Slightly fewer entries than a message may have, so that the request passes validation. */
const ACCEPTED_ENTRIES = 9_900
/** About as many entries as fit in an administrative request. */
const ADMINISTRATIVE_ENTRIES = 6_000
const UNKNOWN_FIELD = 15
const EMPTY: Buffer = Buffer.alloc(0)

/** The fields that lead from a request to one of its nested fields. */
type FieldPath = readonly DescField[]

export interface MessageVariant extends Variant<Buffer> {
  /** The top-level field that differs from the example, if it is a known one. */
  readonly field: DescField | undefined
}

/** Derives the expensive forms of a request: for each field at any depth, its largest value and the most repetitions. */
export function* messageVariants(type: DescMessage, example: Buffer): Generator<MessageVariant> {
  for (const path of messagePaths(type)) {
    yield withFields(example, path, 'unknown fields', () => repeat(varintField(UNKNOWN_FIELD, 0n)))
    yield withFields(example, path, 'nested groups', () =>
      Buffer.concat(
        [WireType.StartGroup, WireType.EndGroup].map(wire =>
          Buffer.alloc(FILL_BYTES / 2, (UNKNOWN_FIELD << 3) | wire)
        )
      )
    )
  }
  for (const path of fieldPaths(type))
    for (const { name, build, isCheap = false } of fieldVariants(path.at(-1)!))
      yield {
        name: `${name} ${nameOf(path)}`,
        field: path[0],
        isCheap,
        build: () => replace(example, path, build())
      }
}

function* fieldVariants(field: DescField): Generator<Variant<Buffer>> {
  const { number } = field
  yield { name: 'repeated', build: () => repeat(emptyField(field)) }
  if (isRepeated(field)) {
    yield { name: 'distinct', build: () => distinctEntries(field, Number.POSITIVE_INFINITY, 0) }
    yield { name: 'some', build: () => distinctEntries(field, ADMINISTRATIVE_ENTRIES, 0) }
    yield { name: 'many', build: () => distinctEntries(field, ACCEPTED_ENTRIES, 0) }
    yield { name: 'many long', build: () => distinctEntries(field, 900, 1000) }
  }
  if (field.fieldKind === 'map')
    yield { name: 'largest key of', build: () => distinctEntries(field, 1, FILL_BYTES - 64) }
  else if (isText(field)) {
    yield { name: 'largest', build: () => bytesField(number, Buffer.alloc(FILL_BYTES, 'x')) }
    // These grow when they are escaped for JSON or a log.
    yield { name: 'control characters in', build: () => bytesField(number, Buffer.alloc(FILL_BYTES, 1)) }
  } else if (wireTypeOf(field) === WireType.Varint && field.scalar !== ScalarType.BOOL)
    for (const value of [-1n, 2n ** 31n - 1n, 2n ** 53n - 1n])
      yield { name: `${value} as`, isCheap: true, build: () => varintField(number, value) }
}

/** For each list and map, yields a valid request with thousands of short entries. These take far more memory once they are decoded. */
export function* denseVariants(type: DescMessage, example: Buffer): Generator<MessageVariant> {
  for (const path of fieldPaths(type).filter(path => isRepeated(path.at(-1)!)))
    yield {
      name: `dense ${nameOf(path)}`,
      field: path[0],
      build: () => replace(example, path, distinctEntries(path.at(-1)!, ADMINISTRATIVE_ENTRIES, 0))
    }
}

/**
 * For the request and each message in it, yields a request with one unknown field too many there, followed by a truncated field. A method
 * that reports the truncation has read past the limit on unknown fields, so it would also read two million of them.
 */
export function* excessFieldVariants(type: DescMessage, example: Buffer): Generator<MessageVariant> {
  const fields = repeat(varintField(UNKNOWN_FIELD, 0n), EXTRA_FIELDS_MAX + 2).subarray(0, -1)
  for (const path of messagePaths(type)) yield withFields(example, path, 'excess fields', () => fields)
}

function withFields(example: Buffer, path: FieldPath, name: string, fields: () => Buffer): MessageVariant {
  return {
    name: `${name} in ${nameOf(path) || 'the request'}`,
    field: path[0],
    build: () => editMessage(example, path, message => Buffer.concat([message, fields()]))
  }
}

/** Adds an unknown field. A node that retains any slice of the message then retains all of it. */
export function padded(message: Buffer, bytes: number): Buffer {
  return Buffer.concat([message, bytesField(UNKNOWN_FIELD, Buffer.alloc(bytes))])
}

/** Returns the paths of all string and bytes fields. */
export function textPaths(type: DescMessage): FieldPath[] {
  return fieldPaths(type).filter(path => isText(path.at(-1)!))
}

export function withText(message: Buffer, path: FieldPath, text: string | Buffer): Buffer {
  return replace(message, path, bytesField(path.at(-1)!.number, Buffer.from(text)))
}

export function nameOf(path: FieldPath): string {
  return path.map(({ name }) => name).join('.')
}

/** Returns the empty path, which denotes the request itself, and the paths of all embedded messages. */
function messagePaths(type: DescMessage): FieldPath[] {
  return [[], ...fieldPaths(type).filter(path => isNested(path.at(-1)!))]
}

function fieldPaths(type: DescMessage, parent: FieldPath = []): FieldPath[] {
  return type.fields.flatMap(field => {
    const path = [...parent, field]
    return isNested(field) && !parent.includes(field) ? [path, ...fieldPaths(field.message!, path)] : [path]
  })
}

const isRepeated = ({ fieldKind }: DescField) => fieldKind === 'list' || fieldKind === 'map'
const isNested = (field: DescField) => field.fieldKind !== 'map' && field.message !== undefined
const isText = ({ fieldKind, scalar }: DescField) =>
  fieldKind !== 'map' && (scalar === ScalarType.STRING || scalar === ScalarType.BYTES)

function wireTypeOf(field: DescField): WireType {
  if (field.fieldKind === 'map' || isNested(field) || isText(field)) return WireType.LengthDelimited
  if (field.scalar === ScalarType.DOUBLE) return WireType.Bit64
  return field.scalar === ScalarType.FLOAT ? WireType.Bit32 : WireType.Varint
}

function emptyField(field: DescField): Buffer {
  const wireType = wireTypeOf(field)
  const length = wireType === WireType.Bit64 ? 8 : wireType === WireType.Bit32 ? 4 : 1
  return Buffer.concat([new BinaryWriter().tag(field.number, wireType).finish(), Buffer.alloc(length)])
}

/** Encodes entries that differ in their first text field, until there are `count` of them or the message is full. */
function distinctEntries(field: DescField, count: number, textLength: number): Buffer {
  const marker = '#'.repeat(Math.max(4, textLength))
  const text = Buffer.from(marker)
  const [path] = isNested(field) ? textPaths(field.message!) : []
  const value =
    field.fieldKind === 'map'
      ? Buffer.concat([bytesField(1, text), bytesField(2, EMPTY)])
      : isNested(field)
        ? (path && withText(EMPTY, path, text)) || EMPTY
        : text
  const entry = bytesField(field.number, value)
  const entries = repeat(entry, count)
  const offset = entry.indexOf('####')
  for (let at = offset, i = 0; offset >= 0 && at < entries.length; at += entry.length, i++)
    entries.write(i.toString(36), at, 'latin1')
  return entries
}

function repeat(bytes: Buffer, countMax = Number.POSITIVE_INFINITY): Buffer {
  return Buffer.alloc(bytes.length * Math.min(countMax, Math.floor(FILL_BYTES / bytes.length)), bytes)
}

/** Replaces all occurrences of a field with the encoded `fields`. */
function replace(message: Buffer, path: FieldPath, fields: Buffer): Buffer {
  return editMessage(message, path.slice(0, -1), parent =>
    Buffer.concat([split(parent, path.at(-1)!).rest, fields])
  )
}

function editMessage(
  message: Buffer,
  [field, ...path]: FieldPath,
  edit: (message: Buffer) => Buffer
): Buffer {
  if (field === undefined) return edit(message)
  const { value, rest } = split(message, field)
  return Buffer.concat([rest, bytesField(field.number, editMessage(value, path, edit))])
}

/** Separates the value of a field from the rest of a message. Other members of the same oneof are dropped. */
function split(message: Buffer, field: DescField): { value: Buffer; rest: Buffer } {
  const removed = (field.oneof?.fields ?? [field]).map(({ number }) => number)
  const rest: Buffer[] = []
  let value = EMPTY
  for (const reader = new BinaryReader(message); reader.pos < reader.len;) {
    const start = reader.pos
    const [number, wireType] = reader.tag()
    if (number === field.number && wireType === WireType.LengthDelimited) value = Buffer.from(reader.bytes())
    else reader.skip(wireType)
    if (!removed.includes(number)) rest.push(message.subarray(start, reader.pos))
  }
  return { value, rest: Buffer.concat(rest) }
}

function bytesField(number: number, value: Buffer): Buffer {
  const head = new BinaryWriter().tag(number, WireType.LengthDelimited).uint32(value.length)
  return Buffer.concat([head.finish(), value])
}

function varintField(number: number, value: bigint): Buffer {
  return Buffer.from(new BinaryWriter().tag(number, WireType.Varint).int64(value).finish())
}
