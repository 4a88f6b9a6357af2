import { FRAME_BYTES_MAX, FRAME_HEADER_BYTES, FrameType } from './protocol.js'

/** Size of a large buffer: enough for four maximum-size frames. */
const BUFFER_BYTES = 64 * 1024 + 1024
/** Size of the buffer that a write starts with. Most writes are a few small responses, and hundreds of connections may have one at once. */
const FIRST_BUFFER_BYTES = 2 * 1024
/** The pool keeps at most this much memory in free buffers of each size. */
const FREE_BYTES_MAX = 4 * 1024 * 1024

/** A pool of buffers for outgoing frames. A connection holds a buffer only while it has data to send. */
export class BufferPool {
  readonly #small: Buffer[] = []
  readonly #large: Buffer[] = []

  /** Returns a buffer of the smaller size if that holds `bytes`, and otherwise one of the larger size. */
  acquire(bytes: number): Buffer {
    if (bytes <= FIRST_BUFFER_BYTES) return this.#small.pop() ?? Buffer.allocUnsafeSlow(FIRST_BUFFER_BYTES)
    return this.#large.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  /** Takes back a buffer. Ignores one that has neither of the two sizes. */
  release(buffer: Buffer): void {
    const { length } = buffer
    if (length !== buffer.buffer.byteLength || (length !== FIRST_BUFFER_BYTES && length !== BUFFER_BYTES))
      return
    const free = length === BUFFER_BYTES ? this.#large : this.#small
    if ((free.length + 1) * length <= FREE_BYTES_MAX) free.push(buffer)
  }
}

/** The destination for a connection's outgoing bytes, usually a socket. */
export interface ByteSink {
  /** Requests a call to `Http2Connection.flush` at the end of the current event loop iteration. */
  schedule(): void
  /** Sends bytes. Call `Http2Connection.sent` as each write completes, in order; the buffer is not reused until then. */
  write(bytes: Buffer): void
  /** Closes the connection after all written bytes have been sent. */
  end(): void
}

/** Estimated memory of a pending write, excluding its buffer. */
const WRITE_BYTES = 256

/** Buffers the frames produced in one event loop iteration, so that they are sent in a single write. */
export class FrameWriter {
  /** The current buffer, in which `begin` reserves space. */
  bytes: Buffer = EMPTY
  /** Number of writes to the sink so far. */
  writes = 0
  /** The memory of the writes that the sink has not completed. */
  heldBytes = 0
  #length = 0
  /** Offset of the last frame if it is a DATA frame that can be extended, otherwise -1. That frame belongs to stream `#dataStreamId`. */
  #dataAt = -1
  #dataStreamId = 0
  #isScheduled = false
  /** Bytes passed to the sink but not yet sent. */
  #writtenBytes = 0
  readonly #written: Buffer[] = []
  #writtenLengths: number[] = []

  constructor(
    private readonly sink: ByteSink,
    private readonly pool: BufferPool
  ) {}

  get unsentBytes(): number {
    return this.#writtenBytes + this.#length
  }

  /** Writes a frame header (RFC 9113 §4.1) and returns the offset in `bytes` at which to write the payload. */
  begin(length: number, type: number, flags: number, streamId: number): number {
    if (this.#length + FRAME_HEADER_BYTES + length > this.bytes.length)
      this.#makeRoom(FRAME_HEADER_BYTES + length)
    if (!this.#isScheduled) {
      this.#isScheduled = true
      this.sink.schedule()
    }
    const { bytes } = this
    const at = this.#length
    bytes[at] = length >> 16
    bytes[at + 1] = length >> 8
    bytes[at + 2] = length
    bytes[at + 3] = type
    bytes[at + 4] = flags
    bytes[at + 5] = streamId >> 24
    bytes[at + 6] = streamId >> 16
    bytes[at + 7] = streamId >> 8
    bytes[at + 8] = streamId
    this.#length = at + FRAME_HEADER_BYTES + length
    this.#dataAt = -1
    return at + FRAME_HEADER_BYTES
  }

  /**
   * Reserves `length` bytes of DATA on a stream, and returns the offset in `bytes` at which to write them. Consecutive writes to one stream
   * are merged into a single frame, which is cheaper for the client.
   */
  beginData(length: number, streamId: number): number {
    const frameAt = this.#dataAt
    const at = this.#length
    if (frameAt >= 0 && this.#dataStreamId === streamId && at + length <= this.bytes.length) {
      const mergedLength = at - frameAt - FRAME_HEADER_BYTES + length
      if (mergedLength <= FRAME_BYTES_MAX) {
        this.bytes[frameAt + 1] = mergedLength >> 8
        this.bytes[frameAt + 2] = mergedLength
        this.#length = at + length
        return at
      }
    }
    const payloadAt = this.begin(length, FrameType.DATA, 0, streamId)
    this.#dataAt = payloadAt - FRAME_HEADER_BYTES
    this.#dataStreamId = streamId
    return payloadAt
  }

  /** Writes a frame whose payload is one 32-bit integer: the increment of a WINDOW_UPDATE, or the error code of a RST_STREAM. */
  uint32Frame(type: number, streamId: number, value: number): void {
    const at = this.begin(4, type, 0, streamId)
    this.bytes.writeUInt32BE(value, at)
  }

  flush(): void {
    this.#isScheduled = false
    this.#write()
  }

  /** Reports that the sink has completed its oldest pending write. */
  sent(): void {
    const buffer = this.#written.shift()
    this.#writtenBytes -= this.#writtenLengths.shift() ?? 0
    if (buffer === undefined) return
    this.heldBytes -= buffer.length + WRITE_BYTES
    this.pool.release(buffer)
  }

  /** Writes a full large buffer, or moves the content of a small one to a large one. */
  #makeRoom(bytes: number): void {
    const wasLarge = this.bytes.length === BUFFER_BYTES
    if (wasLarge) this.#write()
    const old = this.bytes
    this.bytes = this.pool.acquire(wasLarge ? BUFFER_BYTES : this.#length + bytes)
    if (this.#length === 0) return
    old.copy(this.bytes, 0, 0, this.#length)
    this.pool.release(old)
  }

  #write(): void {
    const length = this.#length
    if (length === 0) return
    let buffer = this.bytes
    if (2 * length < buffer.length && this.#writtenBytes > 0) {
      // While earlier writes are pending, this one may have to wait for long. A copy lets the larger buffer go back to the pool.
      buffer = Buffer.from(buffer.subarray(0, length))
      this.pool.release(this.bytes)
    }
    this.bytes = EMPTY
    this.#length = 0
    this.#dataAt = -1
    this.writes++
    this.#writtenBytes += length
    this.heldBytes += buffer.length + WRITE_BYTES
    this.#written.push(buffer)
    this.#writtenLengths.push(length)
    this.sink.write(buffer.subarray(0, length))
  }
}

const EMPTY: Buffer = Buffer.alloc(0)
