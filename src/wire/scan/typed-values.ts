import { FieldReader, lengthDelimitedTag, readRepeated } from './field-reader.js'
import { FieldWriter, fieldBytes } from './field-writer.js'
import { MapEntries } from './map-entries.js'
import { VALUE_TAGS } from './meta-data-scan.js'
import { isText } from './validation.js'
import { writeBigVarint, writeVarint } from './varint.js'

/**
 * The value of a `MetaDataValue` or a `QueryValue`; the two messages have the same fields. Doubles are `number` and integers are `bigint`.
 * The generated codecs are not used, because they lose precision beyond 2^53.
 */
export type TypedValue = string | bigint | number | boolean | null

const ENTRY = { key: 1, value: 2 }
/** Tag of `SerializedObject.data` (common.proto). */
const DATA_TAG = 26
/** The metadata key that reports how many entries have been left out. */
export const OMITTED_ENTRIES_KEY = 'myelin.omitted-entries'

/** Reads a repeated field of typed values. Binary values are decoded as UTF-8. */
export function readTypedList(message: Buffer, field: number): TypedValue[] {
  return readRepeated(message, field).map(bytes => new TypedValueReader(bytes).readAt(0, bytes.length))
}

/** Reads a map field from strings to typed values. Binary values are decoded as UTF-8. See `readMap` for `entriesMax`. */
export function readTypedMap(message: Buffer, field: number, entriesMax?: number): Map<string, TypedValue> {
  const value = new TypedValueReader(message)
  return readMap(message, field, (start, end) => value.readAt(start, end), entriesMax)
}

/**
 * Reads a map field whose keys are strings. Entries beyond the first `entriesMax` are only counted, and the count is returned under the key
 * `myelin.omitted-entries`.
 */
export function readMap(
  message: Buffer,
  field: number,
  readValue: (start: number, end: number) => TypedValue,
  entriesMax = Number.POSITIVE_INFINITY
): Map<string, TypedValue> {
  const map = new Map<string, TypedValue>()
  let count = 0
  for (const entries = new MapEntries(message, lengthDelimitedTag(field)); entries.next();) {
    if (++count > entriesMax) continue
    const { keyStart, keyEnd, valueStart, valueEnd } = entries
    map.set(message.toString('utf8', keyStart, keyEnd), readValue(valueStart, valueEnd))
  }
  if (count > entriesMax) map.set(OMITTED_ENTRIES_KEY, BigInt(count - entriesMax))
  return map
}

/** Returns a function that works like `readTypedMap`, but decodes only the entries with these keys. */
export function typedMapLookup(
  field: number,
  keys: readonly string[]
): (message: Buffer) => Map<string, TypedValue> {
  const hashes = new Set(keys.map(key => hashRange(Buffer.from(key), 0, Buffer.byteLength(key))))
  const wanted = new Set(keys)
  return message => {
    const found = new Map<string, readonly [start: number, end: number]>()
    for (const entries = new MapEntries(message, lengthDelimitedTag(field)); entries.next();) {
      if (!hashes.has(hashRange(message, entries.keyStart, entries.keyEnd))) continue
      const key = message.toString('utf8', entries.keyStart, entries.keyEnd)
      if (wanted.has(key)) found.set(key, [entries.valueStart, entries.valueEnd])
    }
    const value = new TypedValueReader(message)
    return new Map([...found].map(([key, range]) => [key, value.readAt(...range)]))
  }
}

function hashRange(bytes: Buffer, start: number, end: number): number {
  let hash = 0
  for (let at = start; at < end; at++) hash = (hash * 257 + bytes[at]!) & 0x3fffffff
  return hash
}

/** Reads the typed values within one message. `scan` locates a value without decoding it. */
export class TypedValueReader {
  /** After `scan`, the range of a text or binary value. For another type, `start` is the offset of its encoding. */
  start = 0
  end = 0
  #tag = 0
  readonly #reader: FieldReader

  constructor(message: Buffer) {
    this.#reader = new FieldReader(message)
  }

  /** Scans the value in [`start`, `end`). Returns its type as one of `VALUE_TAGS`, or 0 for null. */
  scan(start: number, end: number): number {
    const reader = this.#reader
    reader.moveTo(start, end)
    this.#tag = 0
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      if (tag === VALUE_TAGS.text || tag === VALUE_TAGS.bytes) this.start = reader.bytes()
      else if (tag === VALUE_TAGS.number || tag === VALUE_TAGS.boolean || tag === VALUE_TAGS.double) {
        this.start = reader.position
        reader.skip(tag)
      } else {
        reader.skip(tag)
        continue
      }
      this.end = reader.position
      this.#tag = tag
    }
    if (this.#tag === VALUE_TAGS.bytes) this.#narrowToData()
    return this.#tag
  }

  /** Whether the scanned binary value is valid UTF-8. */
  get isText(): boolean {
    return isText(this.#reader.buffer, this.start, this.end)
  }

  readAt(start: number, end: number): TypedValue {
    this.scan(start, end)
    return this.read()
  }

  /** Decodes the scanned value. */
  read(): TypedValue {
    const reader = this.#reader
    reader.moveTo(this.start, this.end)
    if (this.#tag === 0) return null
    if (this.#tag === VALUE_TAGS.number) return BigInt(reader.sint64Text())
    if (this.#tag === VALUE_TAGS.boolean) return reader.bool()
    if (this.#tag === VALUE_TAGS.double) return reader.double()
    return reader.buffer.toString('utf8', this.start, this.end)
  }

  /** Formats the scanned integer or boolean. */
  scalarText(): string {
    const reader = this.#reader
    reader.moveTo(this.start, this.end)
    return this.#tag === VALUE_TAGS.number ? reader.sint64Text() : String(reader.bool())
  }

  #narrowToData(): void {
    const reader = this.#reader
    reader.moveTo(this.start, this.end)
    this.end = this.start
    while (reader.find(DATA_TAG)) {
      this.start = reader.bytes()
      this.end = reader.position
    }
  }
}

/** Encodes a repeated field of typed values. The caller concatenates the result with the message's other fields. */
export function encodeTypedList(field: number, values: Iterable<TypedValue>): Uint8Array {
  const writer = new FieldWriter(0)
  for (const value of values) writer.field(lengthDelimitedTag(field), encodeValue(value))
  return writer.finish()
}

/** Encodes a map field of typed values. The caller concatenates the result with the message's other fields. */
export function encodeTypedMap(field: number, entries: Iterable<readonly [string, TypedValue]>): Uint8Array {
  const writer = new FieldWriter(0)
  for (const [name, typed] of entries) {
    const key = Buffer.from(name)
    const value = encodeValue(typed)
    writer.head(lengthDelimitedTag(field), fieldBytes(key.length) + fieldBytes(value.length))
    writer.field(lengthDelimitedTag(ENTRY.key), key)
    writer.field(lengthDelimitedTag(ENTRY.value), value)
  }
  return writer.finish()
}

function encodeValue(value: TypedValue): Buffer {
  if (value === null) return Buffer.alloc(0)
  if (typeof value === 'boolean') return Buffer.from([VALUE_TAGS.boolean, Number(value)])
  if (typeof value === 'string') return wrapText(value)
  const bytes = Buffer.allocUnsafe(11)
  bytes[0] = typeof value === 'number' ? VALUE_TAGS.double : VALUE_TAGS.number
  if (typeof value === 'number') return bytes.subarray(0, bytes.writeDoubleLE(value, 1))
  // An sint64 is ZigZag-encoded.
  return bytes.subarray(0, writeBigVarint(bytes, (value << 1n) ^ (value >> 63n), 1))
}

function wrapText(text: string): Buffer {
  const length = Buffer.byteLength(text)
  const bytes = Buffer.allocUnsafe(fieldBytes(length))
  bytes[0] = VALUE_TAGS.text
  bytes.write(text, writeVarint(bytes, length, 1))
  return bytes
}
