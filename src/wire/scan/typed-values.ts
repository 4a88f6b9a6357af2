import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { FieldReader, lengthDelimitedTag, readEmbeddedMessage, readRepeated } from './field-reader.js'
import { VALUE_TAGS } from './meta-data-scan.js'

/**
 * The value of a `MetaDataValue` or a `QueryValue`; the two messages have the same fields. Doubles are `number` and integers are `bigint`.
 * The generated codecs are not used, because they lose precision beyond 2^53.
 */
export type TypedValue = string | bigint | number | boolean | null

const ENTRY = { key: 1, value: 2 }
/** Field number of `SerializedObject.data` (common.proto). */
const DATA = 3
const EMPTY = Buffer.alloc(0)

/** Reads a repeated field of typed values. Binary values are decoded as UTF-8. */
export function readTypedList(message: Buffer, field: number): TypedValue[] {
  return readRepeated(message, field).map(readValue)
}

/** Reads a map field from strings to typed values. Binary values are decoded as UTF-8. */
export function readTypedMap(message: Buffer, field: number): Map<string, TypedValue> {
  return new Map(
    readRepeated(message, field).map(entry => [
      readEmbeddedMessage(entry, ENTRY.key)?.toString() ?? '',
      readValue(readEmbeddedMessage(entry, ENTRY.value) ?? EMPTY)
    ])
  )
}

/** Encodes a repeated field of typed values. The caller concatenates the result with the message's other fields. */
export function encodeTypedList(field: number, values: Iterable<TypedValue>): Uint8Array {
  const writer = new BinaryWriter()
  for (const value of values) writeValue(writer, field, value)
  return writer.finish()
}

/** Encodes a map field of typed values. The caller concatenates the result with the message's other fields. */
export function encodeTypedMap(field: number, entries: Iterable<readonly [string, TypedValue]>): Uint8Array {
  const writer = new BinaryWriter()
  for (const [key, value] of entries) {
    writer.uint32(lengthDelimitedTag(field)).fork().uint32(lengthDelimitedTag(ENTRY.key)).string(key)
    writeValue(writer, ENTRY.value, value)
    writer.join()
  }
  return writer.finish()
}

function readValue(bytes: Buffer): TypedValue {
  const reader = new FieldReader(bytes)
  let value: TypedValue = null
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === VALUE_TAGS.text) value = reader.string()
    else if (tag === VALUE_TAGS.number) value = BigInt(reader.sint64Text())
    else if (tag === VALUE_TAGS.boolean) value = reader.bool()
    else if (tag === VALUE_TAGS.double) value = reader.double()
    else if (tag === VALUE_TAGS.bytes) value = readEmbeddedMessage(reader.view(), DATA)?.toString() ?? ''
    else reader.skip(tag)
  }
  return value
}

function writeValue(writer: BinaryWriter, field: number, value: TypedValue): void {
  writer.uint32(lengthDelimitedTag(field)).fork()
  if (typeof value === 'string') writer.uint32(VALUE_TAGS.text).string(value)
  else if (typeof value === 'bigint') writer.uint32(VALUE_TAGS.number).sint64(value)
  else if (typeof value === 'boolean') writer.uint32(VALUE_TAGS.boolean).bool(value)
  else if (typeof value === 'number') writer.uint32(VALUE_TAGS.double).double(value)
  writer.join()
}
