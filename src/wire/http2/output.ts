import { BUFFER_BYTES, type BufferPool } from './buffer-pool.js'
import { FRAME_BYTES_MAX, FRAME_HEAD_BYTES, FrameType } from './protocol.js'

/** Where the bytes of a connection go. */
export interface ByteSink {
  /** There is something to send: call `flush` at the end of this turn of the event loop. */
  schedule(): void
  /** Sends the bytes. Call `Http2Connection.sent` after each write, in order: until then the bytes do not change. */
  write(bytes: Buffer): void
  /** Closes the connection when all that was written has left. */
  end(): void
}

/** While earlier writes are unsent, a smaller write than this is copied, so that its large buffer goes back to the pool. */
const SMALL_BYTES = 4096

/** Collects the frames of one turn, so that they leave with one write. */
export class Output {
  /** The buffer in which `begin` has reserved space. */
  bytes: Buffer = NOTHING
  /** How often the sink was given bytes. */
  writes = 0
  #length = 0
  /** Offset of the last frame if more data can be added to it, else -1; and its stream. */
  #dataAt = -1
  #dataStreamId = 0
  #isScheduled = false
  /** Bytes that the sink was given and has not sent yet. */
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

  /** Writes the head of a frame, and returns where in `bytes` its payload has to go (RFC 9113 4.1). */
  begin(length: number, type: number, flags: number, streamId: number): number {
    if (this.#length + FRAME_HEAD_BYTES + length > this.bytes.length) this.#turn()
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
    this.#length = at + FRAME_HEAD_BYTES + length
    this.#dataAt = -1
    return at + FRAME_HEAD_BYTES
  }

  /** Like `begin`, for data. Consecutive data of one stream goes into one frame, which costs the client less than many. */
  beginData(length: number, streamId: number): number {
    const begun = this.#dataAt
    const at = this.#length
    if (begun >= 0 && this.#dataStreamId === streamId && at + length <= this.bytes.length) {
      const whole = at - begun - FRAME_HEAD_BYTES + length
      if (whole <= FRAME_BYTES_MAX) {
        this.bytes[begun + 1] = whole >> 8
        this.bytes[begun + 2] = whole
        this.#length = at + length
        return at
      }
    }
    const payloadAt = this.begin(length, FrameType.DATA, 0, streamId)
    this.#dataAt = payloadAt - FRAME_HEAD_BYTES
    this.#dataStreamId = streamId
    return payloadAt
  }

  flush(): void {
    this.#isScheduled = false
    this.#write()
  }

  /** The sink has sent the oldest write. */
  sent(): void {
    const buffer = this.#written.shift()
    this.#writtenBytes -= this.#writtenLengths.shift() ?? 0
    if (buffer?.length === BUFFER_BYTES) this.pool.giveBack(buffer)
  }

  #turn(): void {
    this.#write()
    this.bytes = this.pool.borrow()
  }

  #write(): void {
    const length = this.#length
    if (length === 0) return
    let buffer = this.bytes
    if (length < SMALL_BYTES && this.#writtenBytes > 0) {
      buffer = Buffer.from(buffer.subarray(0, length))
      this.pool.giveBack(this.bytes)
    }
    this.bytes = NOTHING
    this.#length = 0
    this.#dataAt = -1
    this.writes++
    this.#writtenBytes += length
    this.#written.push(buffer)
    this.#writtenLengths.push(length)
    this.sink.write(buffer.subarray(0, length))
  }
}

const NOTHING: Buffer = Buffer.alloc(0)
