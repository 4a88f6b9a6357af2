import assert from 'node:assert'
import { writeVarint } from '../../wire/index.js'

const VARINT_BYTES_MAX = 8
/** If the `gathers` option is set, buffers of at least this size are referenced instead of copied. */
const GATHER_BYTES_MIN = 64 * 1024

/** Appends numbers and bytes to a buffer, which grows if the initial capacity turns out to be too small. */
export class ByteWriter {
  #bytes: Buffer
  #length = 0
  /** Offset in `#bytes` of the first byte that has not been added to `#buffers` yet. */
  #sliceStart = 0
  readonly #buffers: Buffer[] | undefined

  /** If `gathers` is true, large buffers are referenced instead of copied, and the result must be read with `finishBuffers`. */
  constructor(capacity: number, { gathers = false } = {}) {
    this.#bytes = Buffer.allocUnsafe(capacity)
    this.#buffers = gathers ? [] : undefined
  }

  get length(): number {
    return this.#length
  }

  /** Number of bytes that can be written before the buffer has to grow. */
  get freeBytes(): number {
    return this.#bytes.length - this.#length
  }

  u8(value: number): void {
    this.#reserve(1)
    this.#bytes[this.#length++] = value
  }

  /** Writes a non-negative safe integer as a base 128 varint, least significant group first. */
  varint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0)
      throw new RangeError(`${value} cannot be encoded as a varint`)
    this.#reserve(VARINT_BYTES_MAX)
    this.#length = writeVarint(this.#bytes, value, this.#length)
  }

  bytes(value: Buffer): void {
    if (this.#buffers !== undefined && value.length >= GATHER_BYTES_MIN) {
      this.#endSlice(this.#buffers)
      this.#buffers.push(value)
      return
    }
    this.#reserve(value.length)
    this.#bytes.set(value, this.#length)
    this.#length += value.length
  }

  text(value: string): void {
    const length = Buffer.byteLength(value)
    this.varint(length)
    this.#reserve(length)
    this.#length += this.#bytes.write(value, this.#length)
  }

  /** Reserves space for a value that is not known yet, and returns its offset. */
  skip(count: number): number {
    this.#reserve(count)
    const at = this.#length
    this.#length += count
    return at
  }

  setU32(at: number, value: number): void {
    this.#bytes.writeUInt32BE(value, at)
  }

  /** Returns a view of the bytes written from `start` onward. Later writes do not affect it. */
  view(start: number): Buffer {
    return this.#bytes.subarray(start, this.#length)
  }

  /** Returns a view of all written bytes. */
  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  finishBuffers(): readonly Buffer[] {
    assert(this.#buffers !== undefined, 'finishBuffers() requires a writer with the `gathers` option')
    this.#endSlice(this.#buffers)
    return this.#buffers
  }

  #endSlice(buffers: Buffer[]): void {
    if (this.#length > this.#sliceStart) buffers.push(this.#bytes.subarray(this.#sliceStart, this.#length))
    this.#sliceStart = this.#length
  }

  #reserve(count: number): void {
    const needed = this.#length + count
    if (needed <= this.#bytes.length) return
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#bytes.length * 2))
    this.#bytes.copy(grown, 0, 0, this.#length)
    this.#bytes = grown
  }
}
