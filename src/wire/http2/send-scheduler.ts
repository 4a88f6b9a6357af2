import type { FrameWriter } from './frame-writer.js'
import { EncoderTable, type FieldBlock } from './hpack/encoder-table.js'
import { FRAME_BYTES_MAX, FrameType, INITIAL_WINDOW_BYTES } from './protocol.js'

/** A stream with frames to send. */
export interface SchedulableStream {
  /** Bytes of queued data, which is subject to flow control. */
  readonly queuedBytes: number
  /** Sends one frame. Returns false if nothing is left to send or the flow-control window is exhausted. */
  sendNext(): boolean
}

/** Schedules the streams of a connection round-robin, and holds their shared send state: the connection window and the frame writer. */
export class SendScheduler {
  /** The connection's send window (RFC 9113 §6.9). */
  windowBytes = INITIAL_WINDOW_BYTES
  /** The initial send window of a new stream. */
  streamWindowBytes = INITIAL_WINDOW_BYTES
  readonly table = new EncoderTable()
  /** Streams that have data to send. */
  readonly #waiting = new Set<SchedulableStream>()
  /** Streams that have sent all data and only need to end their response. Ending a response is not subject to flow control. */
  readonly #ending = new Set<SchedulableStream>()
  #isRunning = false

  constructor(
    readonly output: FrameWriter,
    /** Once this many bytes are unsent on the connection, further data is queued per stream. */
    private readonly unsentBytesMax: number,
    /** Once this many bytes are unsent on a stream, backpressure is applied to its writer. */
    readonly streamBufferBytes: number
  ) {}

  /** Whether the client is reading more slowly than the server is sending. */
  get isBackpressured(): boolean {
    return this.output.unsentBytes >= this.unsentBytesMax
  }

  enqueue(sender: SchedulableStream): void {
    if (sender.queuedBytes > 0) this.#waiting.add(sender)
    else this.#ending.add(sender)
    this.run()
  }

  remove(sender: SchedulableStream): void {
    this.#waiting.delete(sender)
    this.#ending.delete(sender)
  }

  /** Sends one frame per waiting stream, round-robin, until the output is backpressured or the connection window is exhausted. */
  run(): void {
    if (this.#isRunning || this.#waiting.size + this.#ending.size === 0) return
    this.#isRunning = true
    try {
      for (const sender of this.#ending) {
        if (this.isBackpressured) return
        this.#ending.delete(sender)
        sender.sendNext()
      }
      // Re-adding a stream moves it to the end of the set, which makes the loop round-robin.
      for (const sender of this.#waiting) {
        if (this.isBackpressured || this.windowBytes <= 0) return
        this.#waiting.delete(sender)
        if (sender.sendNext()) this.#waiting.add(sender)
      }
    } finally {
      this.#isRunning = false
    }
  }

  headers(streamId: number, flags: number, block: FieldBlock): void {
    const { output, table } = this
    const fields = typeof block === 'function' ? block(table) : block
    const prefix = table.takePrefix()
    const length = prefix.length + fields.length
    if (length > FRAME_BYTES_MAX)
      throw new RangeError(`response headers of ${length} bytes do not fit in one frame`)
    const at = output.begin(length, FrameType.HEADERS, flags, streamId)
    copyBytes(prefix, output.bytes, at)
    copyBytes(fields, output.bytes, at + prefix.length)
  }
}

/** Copies `source` into `target`. Most sources are only a few bytes long, so a loop is faster than `set` or `Buffer.copy`. */
export function copyBytes(source: Buffer, target: Buffer, at: number): void {
  const { length } = source
  if (length > 64) target.set(source, at)
  else for (let index = 0; index < length; index++) target[at + index] = source[index]!
}
