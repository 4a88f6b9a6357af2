import {
  Flag,
  FRAME_BYTES_MAX,
  FrameType,
  type FrameWriter,
  INITIAL_WINDOW_BYTES
} from '../../../wire/http2/frames.js'
import type { Stream } from './stream.js'

/** Requests wait in their streams while the socket has this much to send, so that a small one can overtake a large one. */
const UNSENT_BYTES_MAX = 256 * 1024

/** Writes the HEADERS and DATA frames of a connection, within the server's flow-control windows (RFC 9113 §5.2). */
export class Sender {
  /** The number of bytes that the server accepts on the connection. */
  window = INITIAL_WINDOW_BYTES
  /** The streams that have more to send than they could. */
  readonly #blocked = new Set<Stream>()

  constructor(private readonly output: FrameWriter) {}

  sendHeaders(streamId: number, block: Buffer): void {
    for (let from = 0; from < block.length; from += FRAME_BYTES_MAX) {
      const to = Math.min(from + FRAME_BYTES_MAX, block.length)
      const type = from === 0 ? FrameType.HEADERS : FrameType.CONTINUATION
      const at = this.output.begin(to - from, type, to === block.length ? Flag.END_HEADERS : 0, streamId)
      block.copy(this.output.bytes, at, from, to)
    }
  }

  /** Sends what an open stream has queued, and leaves the rest to `resume`. */
  send(stream: Stream): void {
    while (this.#sendFrame(stream));
    if (stream.unsentBytes > 0) this.#blocked.add(stream)
  }

  /** Lets the blocked streams take turns. Call it when a window has grown, or the socket has sent something. */
  resume(): void {
    // A stream that is added again comes last, and is visited again.
    for (const stream of this.#blocked) {
      if (this.#roomBytes <= 0) return
      if (!this.#sendFrame(stream)) continue
      this.#blocked.delete(stream)
      if (stream.unsentBytes > 0) this.#blocked.add(stream)
    }
  }

  forget(stream: Stream): void {
    this.#blocked.delete(stream)
  }

  get #roomBytes(): number {
    return this.output.unsentBytes < UNSENT_BYTES_MAX ? this.window : 0
  }

  /** Writes the next DATA frame of a stream, and returns whether there was one. */
  #sendFrame(stream: Stream): boolean {
    const length = Math.max(
      0,
      Math.min(stream.unsentBytes, stream.sendWindow, this.#roomBytes, FRAME_BYTES_MAX)
    )
    const isLast = stream.isEnding && !stream.hasSentEnd && length === stream.unsentBytes
    if (length === 0 && !isLast) return false
    const at = this.output.begin(length, FrameType.DATA, isLast ? Flag.END_STREAM : 0, stream.id)
    stream.takeUnsent(this.output.bytes, at, length)
    stream.hasSentEnd = isLast
    stream.sendWindow -= length
    this.window -= length
    return true
  }
}
