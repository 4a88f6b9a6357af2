import {
  ConnectionError,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  Http2ErrorCode,
  PREFACE,
  protocolError
} from './protocol.js'

/** An HTTP/2 frame (RFC 9113 §4.1). Its payload is the range [`from`, `to`) of `bytes`. */
export interface Frame {
  readonly type: number
  readonly flags: number
  readonly streamId: number
  readonly bytes: Buffer
  readonly from: number
  readonly to: number
}

const EMPTY = Buffer.alloc(0)

/**
 * Splits a byte stream into frames. To avoid allocating an object per frame, the reader itself represents the current `Frame`.
 * Payloads are views of the input; only a frame that spans several chunks is copied.
 */
export class FrameReader implements Frame {
  type = 0
  flags = 0
  streamId = 0
  bytes: Buffer = EMPTY
  from = 0
  to = 0
  #chunk: Buffer = EMPTY
  #at = 0
  /** Buffer for a partially received frame or frame header. `#partialBytes` also tracks progress through the preface. */
  #partial: Buffer | undefined
  #partialBytes = 0
  #hasPreface: boolean

  /** Only a client's bytes start with the preface. */
  constructor(sender: 'client' | 'server' = 'client') {
    this.#hasPreface = sender === 'server'
  }

  /** Supplies the next chunk of input. Call `next` until it returns false before supplying another. */
  push(chunk: Buffer): void {
    this.#chunk = chunk
    this.#at = 0
  }

  /** Advances to the next frame. Returns false if no complete frame is available. */
  next(): boolean {
    if (!this.#hasPreface && !this.#takePreface()) return false
    if (this.#partial !== undefined) return this.#finishPartial(this.#partial)
    const start = this.#at
    const rest = this.#chunk.length - start
    if (rest >= FRAME_HEADER_BYTES) {
      const end = start + FRAME_HEADER_BYTES + this.#readHeader(this.#chunk, start)
      if (end <= this.#chunk.length) {
        this.#at = end
        return this.#setPayload(this.#chunk, start + FRAME_HEADER_BYTES, end)
      }
      this.#startPartial(end - start)
    } else if (rest > 0) this.#startPartial(FRAME_HEADER_BYTES)
    else this.releaseChunk()
    return false
  }

  #finishPartial(partial: Buffer): boolean {
    if (!this.#fill(partial)) return false
    const length = FRAME_HEADER_BYTES + this.#readHeader(partial, 0)
    if (length > partial.length) {
      const whole = Buffer.allocUnsafe(length)
      partial.copy(whole)
      this.#partial = whole
      return this.#finishPartial(whole)
    }
    this.#partial = undefined
    this.#partialBytes = 0
    return this.#setPayload(partial, FRAME_HEADER_BYTES, length)
  }

  /** Buffers the rest of the chunk until the missing bytes arrive. */
  #startPartial(length: number): void {
    this.#partial = Buffer.allocUnsafe(length)
    this.#fill(this.#partial)
  }

  /** Copies input into `partial` and returns whether it is now full. */
  #fill(partial: Buffer): boolean {
    const copied = this.#chunk.copy(partial, this.#partialBytes, this.#at)
    this.#partialBytes += copied
    this.#at += copied
    if (this.#partialBytes === partial.length) return true
    this.releaseChunk()
    return false
  }

  /** Drops the reference to the last chunk. The chunk may be large, and the connection may now be idle for a long time. */
  releaseChunk(): void {
    this.#chunk = EMPTY
    this.#at = 0
    this.bytes = EMPTY
  }

  #setPayload(bytes: Buffer, from: number, to: number): true {
    this.bytes = bytes
    this.from = from
    this.to = to
    return true
  }

  /** Parses a frame header and returns the payload length. */
  #readHeader(bytes: Buffer, at: number): number {
    const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
    if (length > FRAME_BYTES_MAX)
      throw new ConnectionError(
        Http2ErrorCode.FRAME_SIZE_ERROR,
        `frame length ${length} exceeds the maximum of ${FRAME_BYTES_MAX} bytes`
      )
    this.type = bytes[at + 3]!
    this.flags = bytes[at + 4]!
    this.streamId =
      ((bytes[at + 5]! & 0x7f) << 24) | (bytes[at + 6]! << 16) | (bytes[at + 7]! << 8) | bytes[at + 8]!
    return length
  }

  /** Consumes the preface. Throws at the first wrong byte, because a non-HTTP/2 client may send only a few bytes and then wait. */
  #takePreface(): boolean {
    while (this.#at < this.#chunk.length) {
      if (this.#chunk[this.#at] !== PREFACE[this.#partialBytes])
        throw protocolError('invalid connection preface; this port only accepts HTTP/2')
      this.#at++
      this.#partialBytes++
      if (this.#partialBytes < PREFACE.length) continue
      this.#partialBytes = 0
      this.#hasPreface = true
      return true
    }
    return false
  }
}
