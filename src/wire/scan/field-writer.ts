import { varintSize, writeVarint } from './varint.js'

/** From this length, a native copy is worth the cost of calling it. */
const NATIVE_COPY_BYTES_MIN = 64
/** The most bytes that a one-byte tag and a varint take. */
const FIELD_HEAD_BYTES_MAX = 11

/** Encodes fields into one growing buffer, without an allocation per field. Tags must be below 128, so that they take one byte. */
export class FieldWriter {
  #buffer: Buffer
  #length = 0

  constructor(expectedBytes: number) {
    this.#buffer = Buffer.allocUnsafe(expectedBytes + FIELD_HEAD_BYTES_MAX)
  }

  /** Writes a tag and a varint: either a number, or the length of the content that is written next. */
  head(tag: number, value: number): void {
    this.#reserve(FIELD_HEAD_BYTES_MAX)
    this.#buffer[this.#length] = tag
    this.#length = writeVarint(this.#buffer, value, this.#length + 1)
  }

  /** Writes a length-delimited field whose value is `source[start, end)`. */
  field(tag: number, source: Buffer, start = 0, end = source.length): void {
    this.head(tag, end - start)
    this.#reserve(end - start)
    this.#length += copyRange(source, start, end, this.#buffer, this.#length)
  }

  /** Writes a string field. `text` must be ASCII. */
  ascii(tag: number, text: string): void {
    this.head(tag, text.length)
    this.#reserve(text.length)
    for (let i = 0; i < text.length; i++) this.#buffer[this.#length++] = text.charCodeAt(i)
  }

  finish(): Buffer {
    return this.#buffer.subarray(0, this.#length)
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#buffer.length) return
    const larger = Buffer.allocUnsafe(Math.max(this.#length + bytes, 2 * this.#buffer.length))
    this.#buffer.copy(larger, 0, 0, this.#length)
    this.#buffer = larger
  }
}

/** Returns the encoded size of a length-delimited field that has a one-byte tag and `valueBytes` bytes of content. */
export function fieldBytes(valueBytes: number): number {
  return valueBytes < 128 ? 2 + valueBytes : 1 + varintSize(valueBytes) + valueBytes
}

/** Like `Buffer.copy`, but fast for a few bytes too. Returns the number of bytes copied. */
export function copyRange(source: Buffer, start: number, end: number, target: Buffer, at: number): number {
  if (end - start >= NATIVE_COPY_BYTES_MIN) return source.copy(target, at, start, end)
  for (let from = start, to = at; from < end; from++, to++) target[to] = source[from]!
  return end - start
}
