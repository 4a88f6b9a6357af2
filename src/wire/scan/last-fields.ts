import { FieldReader, readEmbeddedMessage } from './field-reader.js'
import type { FieldWriter } from './field-writer.js'

/** Covers field numbers 1 to 7 with every wire type. */
const TAGS = 64
/** Copying this is faster than filling a new array. */
const NO_OFFSETS = Array.from({ length: TAGS }, () => 0)
const EMPTY: Buffer = Buffer.alloc(0)

/**
 * The fields of a message that have the numbers 1 to 7, located in one pass. If a field occurs more than once, the last one wins, and only
 * that one is decoded. An absent field has its default value. Throws `MalformedMessageError`.
 */
export class LastFields {
  /** The offset of each tag's last value, or 0. The offset is negated if the tag occurs more than once. */
  readonly #offsets = NO_OFFSETS.slice()
  readonly #reader: FieldReader

  constructor(message: Buffer) {
    const offsets = this.#offsets
    const reader = new FieldReader(message)
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      if (tag < TAGS) offsets[tag] = offsets[tag] === 0 ? reader.position : -reader.position
      reader.skip(tag)
    }
    this.#reader = reader
  }

  has(tag: number): boolean {
    return this.#offsets[tag] !== 0
  }

  bytes(tag: number): Buffer {
    return this.#at(tag)?.view() ?? EMPTY
  }

  /** Like `bytes(tag).length`, without a buffer object. */
  length(tag: number): number {
    const reader = this.#at(tag)
    const start = reader?.bytes()
    return reader === undefined ? 0 : reader.position - start!
  }

  /** Writes `bytes(tag)` as the field `asTag`, without a buffer object. */
  copy(tag: number, writer: FieldWriter, asTag: number): void {
    const reader = this.#at(tag)
    if (reader === undefined) writer.head(asTag, 0)
    else writer.field(asTag, reader.buffer, reader.bytes(), reader.position)
  }

  /** Returns a string field. Invalid UTF-8 is replaced, not rejected. */
  text(tag: number): string {
    const reader = this.#at(tag)
    return reader?.buffer.toString('utf8', reader.bytes(), reader.position) ?? ''
  }

  int64(tag: number): number {
    return this.#at(tag)?.int64() ?? 0
  }

  bigInt64(tag: number): bigint {
    return this.#at(tag)?.bigInt64() ?? 0n
  }

  /** Returns an embedded message. Like `readEmbeddedMessage`, this merges multiple occurrences. */
  message(tag: number): Buffer {
    return this.#offsets[tag]! < 0 ? readEmbeddedMessage(this.#reader.buffer, tag >>> 3)! : this.bytes(tag)
  }

  #at(tag: number): FieldReader | undefined {
    if (!this.has(tag)) return undefined
    this.#reader.position = Math.abs(this.#offsets[tag]!)
    return this.#reader
  }
}
