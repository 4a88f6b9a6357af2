/** Thrown when bytes from a peer are not a valid frame. It is fatal only to that connection. */
export class MalformedFrameError extends Error {
  override readonly name = 'MalformedFrameError'

  constructor(
    reason: string,
    /** Byte offset in the buffer that holds the frame. */
    readonly offset: number
  ) {
    super(`A frame from a peer is malformed at byte ${offset}: ${reason}`)
  }
}

/** Reads values from a range of a frame. Every read is bounds-checked and throws `MalformedFrameError` on invalid input. */
export class ByteReader {
  #at: number

  constructor(
    private readonly buffer: Buffer,
    start = 0,
    readonly end = buffer.length
  ) {
    this.#at = start
  }

  get remaining(): number {
    return this.end - this.#at
  }

  u8(): number {
    if (this.#at >= this.end) this.fail('unexpected end of frame')
    return this.buffer[this.#at++] as number
  }

  u32(): number {
    if (this.remaining < 4) this.fail('unexpected end of frame')
    const value = this.buffer.readUInt32BE(this.#at)
    this.#at += 4
    return value
  }

  varint(): number {
    let value = 0
    let unit = 1
    for (;;) {
      const byte = this.u8()
      value += (byte & 0x7f) * unit
      if (byte < 0x80) break
      unit *= 128
      if (unit > Number.MAX_SAFE_INTEGER) this.fail('varint is too long')
    }
    if (!Number.isSafeInteger(value)) this.fail('varint exceeds the safe integer range')
    return value
  }

  /** Reads a varint that must be between `min` and `max`, inclusive. `what` names the value in the error. */
  integer(min: number, max: number, what: string): number {
    const value = this.varint()
    if (value < min || value > max) this.fail(`invalid ${what}: ${value}`)
    return value
  }

  /** Returns the next `length` bytes as a view, without copying. */
  bytes(length: number): Buffer {
    if (length > this.remaining) this.fail(`expected ${length} bytes but only ${this.remaining} remain`)
    const start = this.#at
    this.#at += length
    return this.buffer.subarray(start, this.#at)
  }

  text(lengthMax: number, what: string): string {
    return this.bytes(this.integer(0, lengthMax, `length of ${what}`)).toString('utf8')
  }

  /** Returns a reader for the next `length` bytes and advances this reader past them. */
  slice(length: number): ByteReader {
    if (length > this.remaining) this.fail(`expected ${length} bytes but only ${this.remaining} remain`)
    const start = this.#at
    this.#at += length
    return new ByteReader(this.buffer, start, this.#at)
  }

  /** Returns an independent reader that starts at the current position. */
  clone(): ByteReader {
    return new ByteReader(this.buffer, this.#at, this.end)
  }

  fail(reason: string): never {
    throw new MalformedFrameError(reason, this.#at)
  }
}
