import { FRAME_BYTES_MAX, FRAME_HEADER_BYTES, FrameType } from './protocol.js'

/** Size of a pooled buffer: enough for four maximum-size frames. */
const BUFFER_BYTES = 64 * 1024 + 1024

/** A pool of buffers for outgoing frames. A connection holds a buffer only while it has data to send. */
export class BufferPool {
  readonly #free: Buffer[] = []

  constructor(private readonly freeMax = 64) {}

  acquire(): Buffer {
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  release(buffer: Buffer): void {
    if (this.#free.length < this.freeMax) this.#free.push(buffer)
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

/** If earlier writes are still pending, output below this size is copied. The large pooled buffer can then be released immediately. */
const SMALL_BYTES = BUFFER_BYTES / 2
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
    if (this.#length + FRAME_HEADER_BYTES + length > this.bytes.length) this.#nextBuffer()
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
    if (buffer !== undefined) this.heldBytes -= buffer.length + WRITE_BYTES
    if (buffer?.length === BUFFER_BYTES) this.pool.release(buffer)
  }

  #nextBuffer(): void {
    this.#write()
    this.bytes = this.pool.acquire()
  }

  #write(): void {
    const length = this.#length
    if (length === 0) return
    let buffer = this.bytes
    if (length < SMALL_BYTES && this.#writtenBytes > 0) {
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
