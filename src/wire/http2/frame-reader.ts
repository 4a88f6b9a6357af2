import { ConnectionError, ErrorCode, FRAME_BYTES_MAX, FRAME_HEAD_BYTES, PREFACE } from './protocol.js'

/** An HTTP/2 frame (RFC 9113 §4.1). Its payload is the range [`from`, `to`) of `bytes`. */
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
 * Splits a client's byte stream into frames. To avoid allocating an object per frame, the reader itself represents the current `Frame`.
 * Payloads are views of the input; only a frame that spans several chunks is copied.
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
  /** Buffer for a partially received frame or frame header. `#partialBytes` also tracks progress through the preface. */
  #begun: Buffer | undefined
  #begunBytes = 0
  #hasPreface = false

  /** Supplies the next chunk of input. Call `next` until it returns false before supplying another. */
  give(chunk: Buffer): void {
    this.#chunk = chunk
    this.#at = 0
  }

  /** Advances to the next frame. Returns false if no complete frame is available. */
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

  /** Buffers the rest of the chunk until the missing bytes arrive. */
  #begin(length: number): void {
    this.#begun = Buffer.allocUnsafe(length)
    this.#fill(this.#begun)
  }

  /** Copies input into `partial` and returns whether it is now full. */
  #fill(begun: Buffer): boolean {
    const copied = this.#chunk.copy(begun, this.#begunBytes, this.#at)
    this.#begunBytes += copied
    this.#at += copied
    if (this.#begunBytes === begun.length) return true
    this.#forget()
    return false
  }

  /** Drops the reference to the last chunk, which is large, because the connection may now be idle for a long time. */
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

  /** Parses a frame header and returns the payload length. */
  #readHead(bytes: Buffer, at: number): number {
    const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
    if (length > FRAME_BYTES_MAX)
      throw new ConnectionError(
        ErrorCode.FRAME_SIZE_ERROR,
        `frame length ${length} exceeds the maximum of ${FRAME_BYTES_MAX} bytes`
      )
    this.type = bytes[at + 3]!
    this.flags = bytes[at + 4]!
    this.streamId =
      ((bytes[at + 5]! & 0x7f) << 24) | (bytes[at + 6]! << 16) | (bytes[at + 7]! << 8) | bytes[at + 8]!
    return length
  }

  /**
   * Consumes the preface. Throws at the first wrong byte, because a client of another protocol may wait for a reply before sending more.
   */
  #takePreface(): boolean {
    while (this.#at < this.#chunk.length) {
      if (this.#chunk[this.#at] !== PREFACE[this.#begunBytes])
        throw new ConnectionError(
          ErrorCode.PROTOCOL_ERROR,
          'invalid connection preface; this port only accepts HTTP/2'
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
