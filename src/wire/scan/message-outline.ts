import { WireType } from './field-reader.js'
import { wrapMessage } from './splice.js'

/** Longer values are left out. An id has at most 1,024 characters, of up to three bytes each. */
const KEPT_BYTES_MAX = 4096
/** Only fields with a one-byte tag are kept, which bounds the outline. */
const KEPT_FIELD_MAX = 15
/** More fields than this are not parsed. No valid message has so many; see `ENTRIES_MAX`. */
const FIELDS_MAX = 20_000
const VARINT_BYTES_MAX = 10
const EMPTY: Buffer = Buffer.alloc(0)

/**
 * Reads an envelope that is too large to keep, chunk by chunk and in constant memory. The result is the same envelope with only the short
 * length-delimited fields of the message inside it, such as its ids. As in protobuf, the last occurrence of a field counts.
 */
export class MessageOutline {
  /** The most memory that an outline holds. Each of its buffers may pin a block of Node's 8 KiB pool. */
  static readonly BYTES_MAX = (2 * KEPT_FIELD_MAX + 2) * 8192
  /** The start of a field that continues in the next chunk. */
  #rest = EMPTY
  #skippedBytes = 0
  #fields = 0
  #isInvalid = false
  /** The number of the envelope's large field, and how many of its bytes have not been parsed yet. */
  #innerField = 0
  #innerBytes = 0
  readonly #outer = new Map<number, Buffer>()
  readonly #inner = new Map<number, Buffer>()

  push(chunk: Buffer): void {
    if (this.#isInvalid) return
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = 0
    for (let previous = -1; at > previous && !this.#isInvalid;) {
      const skipped = Math.min(this.#skippedBytes, bytes.length - at)
      this.#skippedBytes -= skipped
      previous = at + skipped
      at = this.#readField(bytes, previous)
    }
    this.#rest = this.#isInvalid ? EMPTY : Buffer.from(bytes.subarray(at))
  }

  /** Returns the outline, or undefined if the bytes were not an envelope around a large message. */
  finish(): Buffer | undefined {
    const unreadBytes = this.#rest.length + this.#skippedBytes + this.#innerBytes
    if (this.#isInvalid || unreadBytes !== 0 || this.#innerField === 0) return undefined
    const inner = wrapMessage(this.#innerField, Buffer.concat([...this.#inner.values()]))
    return Buffer.concat([...this.#outer.values(), inner])
  }

  /** Reads the field at `start`, or only its header if its value is skipped. Returns the next offset, or `start` if it is cut off. */
  #readField(bytes: Buffer, start: number): number {
    const tag = this.#readVarint(bytes, start)
    if (tag === undefined) return start
    const field = Math.floor(tag.value / 8)
    const wireType = tag.value % 8
    if (wireType === WireType.fixed32 || wireType === WireType.fixed64)
      return this.#advance(start, tag.end, wireType === WireType.fixed32 ? 4 : 8)
    if (wireType !== WireType.varint && wireType !== WireType.lengthDelimited) this.#isInvalid = true
    const length = this.#readVarint(bytes, tag.end)
    if (length === undefined) return start
    if (wireType !== WireType.lengthDelimited) return this.#advance(start, length.end, 0)
    if (field > KEPT_FIELD_MAX) return this.#advance(start, length.end, length.value)
    const kept = this.#innerBytes > 0 ? this.#inner : this.#outer
    if (length.value <= KEPT_BYTES_MAX) {
      const end = length.end + length.value
      if (end > bytes.length) return start
      kept.set(field, Buffer.from(bytes.subarray(start, end)))
      return this.#advance(start, end, 0)
    }
    kept.delete(field)
    if (kept === this.#inner) return this.#advance(start, length.end, length.value)
    this.#isInvalid ||= this.#innerField !== 0
    this.#innerField = field
    this.#innerBytes = length.value
    return length.end
  }

  /** Counts a field that has been read up to `end`, and that has `skippedBytes` more. Returns `end`. */
  #advance(start: number, end: number, skippedBytes: number): number {
    this.#skippedBytes = skippedBytes
    if (this.#innerBytes > 0) this.#innerBytes -= end - start + skippedBytes
    this.#isInvalid ||= ++this.#fields > FIELDS_MAX || this.#innerBytes < 0
    return end
  }

  #readVarint(bytes: Buffer, start: number): { value: number; end: number } | undefined {
    let value = 0
    for (let at = start; at < bytes.length && !this.#isInvalid; at++) {
      value += (bytes[at]! & 0x7f) * 128 ** (at - start)
      if (bytes[at]! < 0x80) return { value, end: at + 1 }
      this.#isInvalid = at - start + 1 === VARINT_BYTES_MAX
    }
    return undefined
  }
}
