import type { Reservation } from '../../kernel/index.js'
import type { FieldBlock } from './hpack/encoder-table.js'
import { Flag, FRAME_BYTES_MAX, FrameType, Http2ErrorCode, WINDOW_BYTES_MAX } from './protocol.js'
import { ReceiveWindow } from './receive-window.js'
import { SendQueue } from './send-queue.js'
import { copyBytes, type SchedulableStream, type SendScheduler } from './send-scheduler.js'

/** Receives what a client sends on one stream. No data follows `onEnd`, and nothing at all follows `onAbort`. */
export interface Http2StreamListener {
  /** Delivers a chunk of the body as the range [`from`, `to`) of `bytes`. The buffer is never overwritten. */
  onData(bytes: Buffer, from: number, to: number): void
  /** Called when the client has sent END_STREAM. */
  onEnd(): void
  /**
   * Called when the stream ends before the response is complete, because of a reset, a protocol error or a lost connection. Return true if
   * work for the stream continues, and call the stream's `release` once it is done.
   */
  onAbort(): boolean
  /** Called when the writer may continue after `write` returned false. By then, the buffer is at most half full. */
  onDrain(): void
}

/** What a stream needs from its connection. */
export interface Http2StreamOwner {
  readonly scheduler: SendScheduler
  /** Called when the stream has closed on both sides or was reset. */
  onStreamClosed(stream: Http2Stream): void
  /** Closes the connection to free its memory. */
  evict(): void
  /** Reports a change in the number of received bytes that are buffered for a paused listener. */
  onHeldBytesChange(stream: Http2Stream, changeBytes: number): void
  reset(streamId: number, code: Http2ErrorCode): void
  /** Reports a change in the number of closed streams whose handlers are still running. */
  onAbandonedChange(change: 1 | -1): void
}

const END_OF_DATA = Buffer.alloc(0)
const LIMIT_CHECK_INTERVAL_BYTES = 8 * 1024

/** One HTTP/2 stream: a request and its response (RFC 9113 §5.1). */
export class Http2Stream implements SchedulableStream {
  listener: Http2StreamListener | undefined
  /** Whether the client has finished sending. */
  hasEnded = false
  /** Whether the response is complete or the stream was reset, so that nothing more is sent. */
  isClosed = false
  sendWindowBytes: number
  readonly received: ReceiveWindow
  /** Body bytes still expected according to `content-length`, or -1 if that header is absent. */
  expectedBytes = -1
  heldBytes = 0
  /** Whether any of the response has been sent. */
  hasResponded = false
  readonly #scheduler: SendScheduler
  #headers: FieldBlock | undefined
  #queue: SendQueue | undefined
  #end: FieldBlock | undefined
  #isDrainAwaited = false
  #isAbandoned = false

  constructor(
    readonly id: number,
    private readonly owner: Http2StreamOwner,
    windowBytes: number,
    /** The memory of the request and its unsent response. It is released when the stream closes. */
    readonly memory: Reservation
  ) {
    this.#scheduler = owner.scheduler
    this.sendWindowBytes = owner.scheduler.streamWindowBytes
    this.received = new ReceiveWindow(windowBytes)
  }

  get queuedBytes(): number {
    return this.#queue?.bytes ?? 0
  }

  /** Sets the response headers. They are sent together with the first data or the trailers. */
  respond(headers: FieldBlock): void {
    this.#headers = headers
  }

  /** Sends `head` followed by `body` as contiguous data. Returns false if the writer must wait for `onDrain`. */
  write(head: Buffer, body: Buffer): boolean {
    if (this.isClosed || this.#end !== undefined) return true
    const scheduler = this.#scheduler
    const length = head.length + body.length
    if (
      this.#queue === undefined &&
      length <= this.sendWindowBytes &&
      length <= scheduler.windowBytes &&
      length <= FRAME_BYTES_MAX &&
      !scheduler.isBackpressured
    ) {
      this.#sendHeaders()
      const at = this.#beginData(length)
      copyBytes(head, scheduler.output.bytes, at)
      copyBytes(body, scheduler.output.bytes, at + head.length)
      return true
    }
    // Check the memory limits for the first message in the queue, and then once per interval.
    const offset = this.queuedBytes % LIMIT_CHECK_INTERVAL_BYTES
    const isCheckDue = offset === 0 || offset + length >= LIMIT_CHECK_INTERVAL_BYTES
    this.#queue ??= new SendQueue()
    this.#queue.add(head)
    this.#queue.add(body)
    this.memory.charge(length)
    scheduler.enqueue(this)
    // Once a write has returned false, every write returns false until `onDrain`, even if space frees up in the meantime.
    this.#isDrainAwaited ||=
      this.queuedBytes >= scheduler.streamBufferBytes ||
      (isCheckDue && this.queuedBytes > 0 && !this.memory.fits(0))
    return !this.#isDrainAwaited
  }

  /** Ends the response, optionally with trailers. */
  end(trailers: FieldBlock = END_OF_DATA): void {
    if (this.isClosed || this.#end !== undefined) return
    this.#end = trailers
    if (this.#queue === undefined && !this.#scheduler.isBackpressured) this.#sendEnd()
    else {
      this.#queue ??= new SendQueue()
      this.#scheduler.enqueue(this)
    }
  }

  /** Yields until the data that is queued now has been sent, or the stream has closed. */
  *whileQueued(): Iterable<void> {
    const queue = this.#queue
    if (queue === undefined) return
    const endBytes = queue.takenBytes + queue.bytes
    while (this.#queue === queue && queue.takenBytes < endBytes) yield
  }

  /** Drops the queued data and trailers, so that `end` takes effect even while the client's window is closed. */
  clearQueue(): void {
    this.memory.release(this.queuedBytes)
    this.#scheduler.remove(this)
    this.#queue = undefined
    this.#end = undefined
  }

  /** Closes the whole connection if this stream is still open, because its client is not reading the response. */
  evict(): void {
    if (!this.isClosed) this.owner.evict()
  }

  /** Sets the number of received bytes that are buffered for a paused listener. They are withheld from the client's window. */
  hold(bytes: number): void {
    if (bytes === this.heldBytes || this.isClosed) return
    const change = bytes - this.heldBytes
    this.heldBytes = bytes
    this.owner.onHeldBytesChange(this, change)
  }

  /** Closes the stream and notifies the listener, because the client or the connection ended it prematurely. */
  abort(): void {
    if (this.isClosed) return
    this.#close()
    if (this.listener?.onAbort()) this.abandon()
  }

  /** Marks this closed stream as having a handler that is still running. It counts toward the concurrency limit until `release`. */
  abandon(): void {
    this.#isAbandoned = true
    this.owner.onAbandonedChange(1)
  }

  /** Reports that the handler of an abandoned stream has finished. */
  release(): void {
    if (!this.#isAbandoned) return
    this.#isAbandoned = false
    this.owner.onAbandonedChange(-1)
  }

  /** Adjusts the send window by `bytes`. Returns false if the window now exceeds the maximum. */
  adjustWindow(bytes: number): boolean {
    this.sendWindowBytes += bytes
    if (this.#queue !== undefined) this.#scheduler.enqueue(this)
    return this.sendWindowBytes <= WINDOW_BYTES_MAX
  }

  sendNext(): boolean {
    const queue = this.#queue
    if (queue === undefined) return false
    const scheduler = this.#scheduler
    // Headers are not subject to flow control, and a client may wait for them before it opens its window.
    this.#sendHeaders()
    if (queue.bytes > 0) {
      const length = Math.min(queue.bytes, this.sendWindowBytes, scheduler.windowBytes, FRAME_BYTES_MAX)
      if (length <= 0) return false
      const at = this.#beginData(length)
      this.memory.release(queue.take(scheduler.output.bytes, at, length))
      this.#notifyDrain(queue)
      if (queue.bytes > 0) return true
    }
    if (this.isClosed) return false
    this.#queue = undefined
    if (this.#end !== undefined) this.#sendEnd()
    return false
  }

  #notifyDrain(queue: SendQueue): void {
    if (!this.#isDrainAwaited || queue.bytes * 2 > this.#scheduler.streamBufferBytes) return
    this.#isDrainAwaited = false
    this.listener?.onDrain()
  }

  #sendHeaders(): void {
    this.hasResponded = true
    const headers = this.#headers
    if (headers === undefined) return
    this.#headers = undefined
    this.#scheduler.headers(this.id, Flag.END_HEADERS, headers)
  }

  #beginData(length: number): number {
    this.sendWindowBytes -= length
    this.#scheduler.windowBytes -= length
    return this.#scheduler.output.beginData(length, this.id)
  }

  #sendEnd(): void {
    const scheduler = this.#scheduler
    this.#sendHeaders()
    if (this.#end === END_OF_DATA) scheduler.output.begin(0, FrameType.DATA, Flag.END_STREAM, this.id)
    else scheduler.headers(this.id, Flag.END_HEADERS | Flag.END_STREAM, this.#end!)
    // Reset the stream, because a client that is still sending or never half-closes would keep it open (RFC 9113 §8.1).
    if (!this.hasEnded) this.owner.reset(this.id, Http2ErrorCode.NO_ERROR)
    this.#close()
  }

  #close(): void {
    this.isClosed = true
    this.#queue = undefined
    this.#scheduler.remove(this)
    this.memory.close()
    this.owner.onStreamClosed(this)
  }
}
