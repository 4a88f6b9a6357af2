import { ConnectionError, ErrorCode, FRAME_BYTES_MAX, FRAME_HEAD_BYTES, PREFACE } from './protocol.js'

/** One frame: its payload is what `bytes` has between `from` and `to` (RFC 9113 4.1). */
export interface Frame {
  readonly type: number
  readonly flags: number
  readonly streamId: number
  readonly bytes: Buffer
  readonly from: number
  readonly to: number
}

const NOTHING = Buffer.alloc(0)

/**
 * Cuts the bytes of a client into frames. The reader itself is the `Frame` that was read last, so that frames need no objects.
 * Payloads are views; only a frame that arrives in several pieces is copied, into a buffer of its size.
 */
export class FrameReader implements Frame {
  type = 0
  flags = 0
  streamId = 0
  bytes: Buffer = NOTHING
  from = 0
  to = 0
  #chunk: Buffer = NOTHING
  #at = 0
  /** A buffer for the whole of a frame, or of its head, that has arrived in part. `#begunBytes` also counts the preface. */
  #begun: Buffer | undefined
  #begunBytes = 0
  #hasPreface = false

  /** Takes the next bytes. Call `next` until it returns false before you give more. */
  give(chunk: Buffer): void {
    this.#chunk = chunk
    this.#at = 0
  }

  /** Reads the next frame, if it has arrived completely. */
  next(): boolean {
    if (!this.#hasPreface && !this.#takePreface()) return false
    if (this.#begun !== undefined) return this.#finishBegun(this.#begun)
    const start = this.#at
    const rest = this.#chunk.length - start
    if (rest >= FRAME_HEAD_BYTES) {
      const end = start + FRAME_HEAD_BYTES + this.#readHead(this.#chunk, start)
      if (end <= this.#chunk.length) {
        this.#at = end
        return this.#show(this.#chunk, start + FRAME_HEAD_BYTES, end)
      }
      this.#begin(end - start)
    } else if (rest > 0) this.#begin(FRAME_HEAD_BYTES)
    else this.#forget()
    return false
  }

  #finishBegun(begun: Buffer): boolean {
    if (!this.#fill(begun)) return false
    const length = FRAME_HEAD_BYTES + this.#readHead(begun, 0)
    if (length > begun.length) {
      const whole = Buffer.allocUnsafe(length)
      begun.copy(whole)
      this.#begun = whole
      return this.#finishBegun(whole)
    }
    this.#begun = undefined
    this.#begunBytes = 0
    return this.#show(begun, FRAME_HEAD_BYTES, length)
  }

  /** Stores the rest of the chunk until the missing bytes arrive. */
  #begin(length: number): void {
    this.#begun = Buffer.allocUnsafe(length)
    this.#fill(this.#begun)
  }

  /** Whether `begun` is full now. */
  #fill(begun: Buffer): boolean {
    const copied = this.#chunk.copy(begun, this.#begunBytes, this.#at)
    this.#begunBytes += copied
    this.#at += copied
    if (this.#begunBytes === begun.length) return true
    this.#forget()
    return false
  }

  /** Releases the last chunk, which is large: the connection may now be idle for long. */
  #forget(): void {
    this.#chunk = NOTHING
    this.#at = 0
    this.bytes = NOTHING
  }

  #show(bytes: Buffer, from: number, to: number): true {
    this.bytes = bytes
    this.from = from
    this.to = to
    return true
  }

  /** Returns the length of the payload. */
  #readHead(bytes: Buffer, at: number): number {
    const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
    if (length > FRAME_BYTES_MAX)
      throw new ConnectionError(
        ErrorCode.FRAME_SIZE_ERROR,
        `a frame has ${length} bytes, ${FRAME_BYTES_MAX} are allowed`
      )
    this.type = bytes[at + 3]!
    this.flags = bytes[at + 4]!
    this.streamId =
      ((bytes[at + 5]! & 0x7f) << 24) | (bytes[at + 6]! << 16) | (bytes[at + 7]! << 8) | bytes[at + 8]!
    return length
  }

  /** Throws at the first wrong byte, because clients of other protocols may wait for an answer before they send more. */
  #takePreface(): boolean {
    while (this.#at < this.#chunk.length) {
      if (this.#chunk[this.#at] !== PREFACE[this.#begunBytes])
        throw new ConnectionError(
          ErrorCode.PROTOCOL_ERROR,
          'this port speaks HTTP/2 only, and the client does not'
        )
      this.#at++
      this.#begunBytes++
      if (this.#begunBytes < PREFACE.length) continue
      this.#begunBytes = 0
      this.#hasPreface = true
      return true
    }
    return false
  }
}
