import type { FieldBlock } from './hpack/peer-table.js'
import { PeerTable } from './hpack/peer-table.js'
import type { Output } from './output.js'
import { FIRST_WINDOW_BYTES, FRAME_BYTES_MAX, FrameType } from './protocol.js'

/** A stream that has something to send. */
export interface Sender {
  /** Data that waits to be sent. It is subject to flow control. */
  readonly queuedBytes: number
  /** Sends one frame. False: nothing is left, or the client's window is used up. */
  sendNext(): boolean
}

/** What the streams of a connection share for sending: its window, its output, and the order of their turns. */
export class Sending {
  /** Window of the connection (RFC 9113 6.9). */
  windowBytes = FIRST_WINDOW_BYTES
  /** Initial window of a new stream. */
  streamWindowBytes = FIRST_WINDOW_BYTES
  readonly table = new PeerTable()
  /** Streams that have data to send. */
  readonly #waiting = new Set<Sender>()
  /** Streams that have only the end of an answer to send, which is not subject to flow control. */
  readonly #ending = new Set<Sender>()
  #isRunning = false

  constructor(
    readonly output: Output,
    /** While this many bytes are unsent, further data waits in its streams. */
    private readonly unsentBytesMax: number,
    /** When one stream has this many unsent bytes, its writer has to wait. */
    readonly streamBufferBytes: number
  ) {}

  /** The client reads more slowly than we send. */
  get isBehind(): boolean {
    return this.output.unsentBytes >= this.unsentBytesMax
  }

  wait(sender: Sender): void {
    if (sender.queuedBytes > 0) this.#waiting.add(sender)
    else this.#ending.add(sender)
    this.run()
  }

  leave(sender: Sender): void {
    this.#waiting.delete(sender)
    this.#ending.delete(sender)
  }

  /** Lets waiting streams send a frame each, in turn, until too many bytes are unsent or the window is used up. */
  run(): void {
    if (this.#isRunning || this.#waiting.size + this.#ending.size === 0) return
    this.#isRunning = true
    try {
      for (const sender of this.#ending) {
        if (this.isBehind) return
        this.#ending.delete(sender)
        sender.sendNext()
      }
      // A stream that is added again goes to the end of the set, so the streams take turns.
      for (const sender of this.#waiting) {
        if (this.isBehind || this.windowBytes <= 0) return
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
    if (length > FRAME_BYTES_MAX) throw new RangeError(`the headers of an answer have ${length} bytes`)
    const at = output.begin(length, FrameType.HEADERS, flags, streamId)
    copy(prefix, output.bytes, at)
    copy(fields, output.bytes, at + prefix.length)
  }
}

/** Most sources have only a few bytes. For these a loop is faster than `set` and `Buffer.copy`. */
export function copy(source: Buffer, target: Buffer, at: number): void {
  const { length } = source
  if (length > 64) target.set(source, at)
  else for (let index = 0; index < length; index++) target[at + index] = source[index]!
}
