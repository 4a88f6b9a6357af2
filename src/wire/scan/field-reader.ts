import { isUtf8 } from 'node:buffer'
import { MalformedMessageError } from '../malformed-message-error.js'
import { copyRange } from './field-writer.js'

/** The wire types (protobuf encoding guide, "Message Structure"). */
export const WireType = {
  varint: 0,
  fixed64: 1,
  lengthDelimited: 2,
  startGroup: 3,
  endGroup: 4,
  fixed32: 5
} as const

const GROUP_DEPTH_MAX = 100
/** A message of 4 MiB has room for no more metadata entries with distinct keys. */
const PEEKED_FIELDS_MAX = 600_000
const PEEKED_REPETITIONS_MAX = 1000
const TWO_POW_32 = 4294967296
/** A direct-mapped cache for `recurringString`. */
const RECENT_STRINGS = new Array<string>(509).fill('')
const RECENT_STRING_LENGTH_MAX = 200

/**
 * Iterates over the fields of a protobuf message without decoding it. Throws `MalformedMessageError` on invalid input: field number 0, an
 * unmatched end-group tag, wire types 6 and 7, a varint longer than ten bytes, or a length that overruns the message.
 */
export class FieldReader {
  /** Offset of the most recently read tag. */
  fieldStart = 0
  #tag = 0

  constructor(
    readonly buffer: Buffer,
    public position = 0,
    public end = buffer.length
  ) {}

  /** Repositions the reader to the range [`position`, `end`) of the same buffer. */
  moveTo(position: number, end: number): void {
    this.position = position
    this.end = end
  }

  /** Reads the next tag (field number × 8 + wire type). Returns 0 at the end of the message. */
  next(): number {
    if (this.position >= this.end) return 0
    this.fieldStart = this.position
    const first = this.buffer[this.position] as number
    if (first >= 8 && first < 0x80) {
      this.position++
      this.#tag = first
      return first
    }
    return this.#longTag()
  }

  /** Advances to the value of the next field with the given tag. Returns false if there is none. */
  find(target: number): boolean {
    for (let tag = this.#nextCandidate(target); tag !== 0; tag = this.#nextCandidate(target)) {
      if (tag === target) return true
      this.skip(tag)
    }
    return false
  }

  /**
   * Like `next`, but first skips the fields whose tag is not `target` and takes one byte, as does their length or varint. A message has room
   * for two million of those, and this loop is several times faster than `skip`.
   */
  #nextCandidate(target: number): number {
    const { buffer, end } = this
    let { position } = this
    while (position + 1 < end) {
      const tag = buffer[position] as number
      const second = buffer[position + 1] as number
      if (tag === target || tag < 8 || (tag | second) >= 0x80) break
      if ((tag & 7) === WireType.varint) position += 2
      else if ((tag & 7) === WireType.lengthDelimited && position + 2 + second <= end) position += 2 + second
      else break
    }
    this.position = position
    return this.next()
  }

  /** Reads a length-delimited value as a view of the buffer. */
  view(): Buffer {
    return this.buffer.subarray(this.bytes(), this.position)
  }

  /** Advances past a length-delimited value and returns its start, so that the value is the range [start, `position`). */
  bytes(): number {
    const length = this.#length()
    const start = this.position
    if (length > this.end - start) throw this.malformed('a length exceeds the remaining bytes')
    this.position = start + length
    return start
  }

  /** Reads a string. Like other protobuf libraries, it rejects invalid UTF-8. */
  string(): string {
    const start = this.bytes()
    if (start === this.position) return ''
    const text = this.buffer.toString('utf8', start, this.position)
    // Invalid UTF-8 decodes to U+FFFD. Valid text can contain that character too, so the bytes themselves must be checked.
    if (text.includes('\ufffd')) this.#checkUtf8(start)
    return text
  }

  /**
   * Like `string`, for a value that many messages repeat, such as a command name. Comparing it is cheaper than decoding it again. Unless
   * `isStrict`, invalid UTF-8 is replaced.
   */
  recurringString(isStrict = true): string {
    const { buffer } = this
    const start = this.bytes()
    const length = this.position - start
    if (length === 0) return ''
    const slot =
      (31 * length + 7 * buffer[start + (length >> 1)]! + buffer[start + length - 1]!) % RECENT_STRINGS.length
    const recent = RECENT_STRINGS[slot]!
    let same = 0
    if (recent.length === length)
      while (same < length && recent.charCodeAt(same) === buffer[start + same]) same++
    if (same === length) return recent
    const text = buffer.toString('utf8', start, this.position)
    // Invalid UTF-8 decodes to U+FFFD.
    const isReplaced = text.includes('\ufffd')
    if (isReplaced && isStrict) this.#checkUtf8(start)
    // Otherwise, only an ASCII string has one character for each byte.
    if (!isReplaced && text.length === length && length <= RECENT_STRING_LENGTH_MAX)
      RECENT_STRINGS[slot] = text
    return text
  }

  /** Returns a reader for the embedded message at the current position, and advances past it. */
  message(): FieldReader {
    const start = this.bytes()
    return new FieldReader(this.buffer, start, this.position)
  }

  bool(): boolean {
    return this.int64() !== 0
  }

  /** Reads an int64 and clamps it to the safe integer range. Clamping is needed because clients send Long.MAX_VALUE for "no limit". */
  int64(): number {
    const first = this.buffer[this.position] as number
    if (first < 0x80 && this.position < this.end) {
      this.position++
      return first
    }
    const low = this.#varint()
    return clamp(this.#high * TWO_POW_32 + low)
  }

  /** Reads an int64 without loss of precision. */
  bigInt64(): bigint {
    const low = this.#varint()
    return (BigInt(this.#high) << 32n) | BigInt(low)
  }

  /** Reads an int32 or an enum. Like other decoders, it truncates the varint to 32 bits. */
  int32(): number {
    return this.#varint() | 0
  }

  /** Reads a ZigZag-encoded sint64 as an exact decimal string. */
  sint64Text(): string {
    const low = this.#varint()
    if (this.#high === 0) return String((low >>> 1) ^ -(low & 1))
    const zigzag = (BigInt(this.#high >>> 0) << 32n) | BigInt(low)
    return ((zigzag >> 1n) ^ -(zigzag & 1n)).toString()
  }

  /** Reads a ZigZag-encoded sint64, clamped like `int64`. */
  sint64(): number {
    const low = this.#varint()
    const sign = -(low & 1)
    const magnitudeLow = ((low >>> 1) | (this.#high << 31)) ^ sign
    const magnitudeHigh = (this.#high >>> 1) ^ sign
    return clamp(magnitudeHigh * TWO_POW_32 + (magnitudeLow >>> 0))
  }

  double(): number {
    const start = this.position
    this.#advance(8)
    return this.buffer.readDoubleLE(start)
  }

  skip(tag: number): void {
    switch (tag & 7) {
      case WireType.lengthDelimited:
        this.bytes()
        return
      case WireType.varint:
        this.#varint()
        return
      case WireType.fixed64:
        this.#advance(8)
        return
      case WireType.fixed32:
        this.#advance(4)
        return
      case WireType.startGroup:
        this.#skipGroup(tag >>> 3)
        return
      default:
        throw this.malformed(`wire type ${tag & 7} is not allowed here`)
    }
  }

  malformed(reason: string): MalformedMessageError {
    return new MalformedMessageError(reason, this.#tag >>> 3, this.position)
  }

  /** The upper 32 bits of the most recently read varint, as a signed integer. */
  #high = 0

  /** Reads a varint of up to 64 bits and returns the lower 32, unsigned (protobuf encoding guide, "Base 128 Varints"). */
  #varint(): number {
    const { buffer, end } = this
    let { position } = this
    let low = 0
    let high = 0
    for (let shift = 0; shift < 70; shift += 7) {
      if (position >= end) throw this.malformed('a varint is truncated')
      const byte = buffer[position++] as number
      const bits = byte & 0x7f
      if (shift < 28) low |= bits << shift
      else if (shift === 28) {
        low |= bits << 28
        high = bits >>> 4
      } else high |= bits << (shift - 32)
      if (byte < 0x80) {
        this.position = position
        this.#high = high
        return low >>> 0
      }
    }
    throw this.malformed('a varint is longer than ten bytes')
  }

  #checkUtf8(start: number): void {
    if (!isUtf8(this.buffer.subarray(start, this.position)))
      throw this.malformed('a string is not valid UTF-8')
  }

  #length(): number {
    const { buffer, position } = this
    if (position + 1 < this.end) {
      const first = buffer[position] as number
      if (first < 0x80) {
        this.position = position + 1
        return first
      }
      const second = buffer[position + 1] as number
      if (second < 0x80) {
        this.position = position + 2
        return (second << 7) | (first & 0x7f)
      }
    }
    const low = this.#varint()
    if (this.#high !== 0) throw this.malformed('a length exceeds the remaining bytes')
    return low
  }

  #longTag(): number {
    this.#tag = 0
    const tag = this.#varint()
    if (this.#high !== 0 || tag < 8) throw this.malformed('a field number is out of range')
    this.#tag = tag
    return tag
  }

  #advance(bytes: number): void {
    if (bytes > this.end - this.position) throw this.malformed('a fixed-width value is truncated')
    this.position += bytes
  }

  #skipGroup(outermost: number): void {
    const open = [outermost]
    while (open.length > 0) {
      const tag = this.next()
      if (tag === 0) throw this.malformed('a group is not terminated')
      const kind = tag & 7
      if (kind === WireType.endGroup) {
        if (open.pop() !== tag >>> 3)
          throw this.malformed('an end-group tag does not match its start-group tag')
      } else if (kind === WireType.startGroup) {
        open.push(tag >>> 3)
        if (open.length > GROUP_DEPTH_MAX) throw this.malformed('groups are nested too deeply')
      } else this.skip(tag)
    }
  }
}

function clamp(value: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value))
}

/**
 * Returns the original bytes of an embedded message, including unknown fields, or undefined if the field is absent. Multiple occurrences
 * are concatenated, which merges them (protobuf encoding guide, "Last One Wins").
 */
export function readEmbeddedMessage(bytes: Buffer, field: number): Buffer | undefined {
  const tag = lengthDelimitedTag(field)
  const reader = new FieldReader(bytes)
  if (!reader.find(tag)) return undefined
  const first = reader.view()
  if (!reader.find(tag)) return first
  const merged = Buffer.allocUnsafe(bytes.length)
  let length = first.copy(merged)
  do length += copyRange(bytes, reader.bytes(), reader.position, merged, length)
  while (reader.find(tag))
  return merged.subarray(0, length)
}

/** Returns every value of a length-delimited field, as views of `message`. */
export function readRepeated(message: Buffer, field: number): Buffer[] {
  const reader = new FieldReader(message)
  const occurrences: Buffer[] = []
  while (reader.find(lengthDelimitedTag(field))) occurrences.push(reader.view())
  return occurrences
}

/** Returns the last value of a string field, or an empty string if the field is absent. */
export function readStringField(message: Buffer, field: number): string {
  const reader = new FieldReader(message)
  let text = ''
  while (reader.find(lengthDelimitedTag(field))) text = reader.string()
  return text
}

/**
 * Returns the last value of a length-delimited field as a view, or an empty buffer if there is none. Never throws: it ignores a malformed
 * rest of the message, so that an invalid message can still be identified. It also ignores the rest after a group, or after far more
 * fields than a valid message has.
 */
export function peekField(message: Buffer, field: number, fieldsMax = PEEKED_FIELDS_MAX): Buffer {
  const reader = new FieldReader(message)
  let [start, end] = [0, 0]
  try {
    const target = lengthDelimitedTag(field)
    for (
      let fields = 0, repetitions = 0;
      fields < fieldsMax && repetitions < PEEKED_REPETITIONS_MAX;
      fields++
    ) {
      const tag = reader.next()
      if (tag === 0 || (tag & 7) === WireType.startGroup) break
      if (tag !== target) reader.skip(tag)
      else {
        repetitions++
        start = reader.bytes()
        end = reader.position
      }
    }
  } catch (error) {
    if (!(error instanceof MalformedMessageError)) throw error
  }
  return message.subarray(start, end)
}

/** Like `peekField`, for the outer message of a handler stream. That has no lists, so this gives up much sooner. */
export function peekEnvelopeField(envelope: Buffer, field: number): Buffer {
  return peekField(envelope, field, PEEKED_REPETITIONS_MAX)
}

export function lengthDelimitedTag(field: number): number {
  return (field << 3) | WireType.lengthDelimited
}
