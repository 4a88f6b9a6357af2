import type { FieldBlock } from './hpack/peer-table.js'
import { ErrorCode, Flag, FRAME_BYTES_MAX, FrameType, WINDOW_BYTES_MAX } from './protocol.js'
import { ReceiveWindow } from './receive-window.js'
import { SendQueue } from './send-queue.js'
import { copy, type Sender, type Sending } from './sending.js'

/** Receives what a client sends on one stream. No data follows `onEnd`, and no call at all follows `onGone`. */
export interface StreamListener {
  /** A part of the body: `bytes` from `from` to `to`, a view whose bytes do not change later. */
  onData(bytes: Buffer, from: number, to: number): void
  /** The client has ended its side. */
  onEnd(): void
  /**
   * The stream ended before we ended it: the client reset it or broke the protocol, or the connection was lost. Return true if work
   * for it goes on, and call `release` of the stream when that is done.
   */
  onGone(): boolean
  /** After `write` has returned false: the buffer is at most half full, so the listener may write again. */
  onDrain(): void
}

/** What a stream needs from its connection. */
export interface StreamOwner {
  readonly sending: Sending
  /** The stream has ended on both sides, or was reset. */
  closed(stream: Http2Stream): void
  /** The unsent part of an answer has grown or shrunk. False: its writer has to wait, because the memory for answers is used up. */
  queued(stream: Http2Stream, changeBytes: number): boolean
  /** The received data that waits for a paused listener has grown or shrunk. */
  held(stream: Http2Stream, changeBytes: number): void
  reset(streamId: number, code: ErrorCode): void
  /** The number of ended streams whose work goes on has changed. */
  abandoned(change: 1 | -1): void
}

const END_OF_DATA = Buffer.alloc(0)

/** One request and its answer (RFC 9113 5.1). */
export class Http2Stream implements Sender {
  listener: StreamListener | undefined
  /** The client has sent all that it will send. */
  hasEnded = false
  /** We have ended the answer, or the stream was reset: nothing more is sent. */
  isClosed = false
  sendWindowBytes: number
  readonly received: ReceiveWindow
  /** Bytes of the body that are still missing, by header `content-length`; -1 without it. */
  expectedBytes = -1
  heldBytes = 0
  /** A part of the body has arrived. */
  hasBegun = false
  /** As counted by Occupancy. */
  occupiedBytes = 0
  /** Something of the answer has been sent. */
  hasAnswer = false
  readonly #sending: Sending
  #headers: FieldBlock | undefined
  #queue: SendQueue | undefined
  #end: FieldBlock | undefined
  #isDrainAwaited = false
  #isAbandoned = false

  constructor(
    readonly id: number,
    private readonly owner: StreamOwner,
    windowBytes: number
  ) {
    this.#sending = owner.sending
    this.sendWindowBytes = owner.sending.streamWindowBytes
    this.received = new ReceiveWindow(windowBytes)
  }

  get queuedBytes(): number {
    return this.#queue?.bytes ?? 0
  }

  /** Begins the answer. Its headers are sent together with the first data or the end. */
  respond(headers: FieldBlock): void {
    this.#headers = headers
  }

  /** Sends `head` and `body` as one piece of data. False: write no more until `onDrain`. */
  write(head: Buffer, body: Buffer): boolean {
    if (this.isClosed || this.#end !== undefined) return true
    const sending = this.#sending
    const length = head.length + body.length
    if (
      this.#queue === undefined &&
      length <= this.sendWindowBytes &&
      length <= sending.windowBytes &&
      length <= FRAME_BYTES_MAX &&
      !sending.isBehind
    ) {
      this.#sendHeaders()
      const at = this.#beginData(length)
      copy(head, sending.output.bytes, at)
      copy(body, sending.output.bytes, at + head.length)
      return true
    }
    this.#queue ??= new SendQueue()
    this.#queue.add(head)
    this.#queue.add(body)
    const hasRoom = this.owner.queued(this, length)
    sending.wait(this)
    // Once a write has returned false, all others do until `onDrain`, even if there is space again before it.
    this.#isDrainAwaited ||=
      this.queuedBytes >= sending.streamBufferBytes || (!hasRoom && this.queuedBytes > 0)
    return !this.#isDrainAwaited
  }

  /** Ends the answer, with trailers if there are any. */
  end(trailers: FieldBlock = END_OF_DATA): void {
    if (this.isClosed || this.#end !== undefined) return
    this.#end = trailers
    if (this.#queue === undefined && !this.#sending.isBehind) this.#sendEnd()
    else {
      this.#queue ??= new SendQueue()
      this.#sending.wait(this)
    }
  }

  /** Ends the stream at once; the client gets the error code. */
  reset(code: ErrorCode): void {
    if (this.isClosed) return
    this.owner.reset(this.id, code)
    this.#close()
  }

  /** Counts bytes that the listener keeps until the stream ends. */
  occupy(bytes: number): void {
    if (!this.isClosed) this.owner.queued(this, bytes)
  }

  /** Sets how many received bytes wait for a paused listener. The client may send that much less. */
  hold(bytes: number): void {
    if (bytes === this.heldBytes || this.isClosed) return
    const change = bytes - this.heldBytes
    this.heldBytes = bytes
    this.owner.held(this, change)
  }

  /** The client, or the connection, has ended it before we did. */
  gone(): void {
    if (this.isClosed) return
    this.#close()
    if (this.listener?.onGone()) this.abandon()
  }

  /** The stream is over, but work for it goes on until `release`. */
  abandon(): void {
    this.#isAbandoned = true
    this.owner.abandoned(1)
  }

  /** The work that went on has ended. */
  release(): void {
    if (!this.#isAbandoned) return
    this.#isAbandoned = false
    this.owner.abandoned(-1)
  }

  /** The client has enlarged its window by `bytes`. False: beyond the maximum. */
  widen(bytes: number): boolean {
    this.sendWindowBytes += bytes
    if (this.#queue !== undefined) this.#sending.wait(this)
    return this.sendWindowBytes <= WINDOW_BYTES_MAX
  }

  sendNext(): boolean {
    const queue = this.#queue
    if (queue === undefined) return false
    const sending = this.#sending
    // Headers are not subject to flow control, and a client may wait for them before it enlarges its window.
    this.#sendHeaders()
    if (queue.bytes > 0) {
      const length = Math.min(queue.bytes, this.sendWindowBytes, sending.windowBytes, FRAME_BYTES_MAX)
      if (length <= 0) return false
      const at = this.#beginData(length)
      queue.take(sending.output.bytes, at, length)
      this.owner.queued(this, -length)
      this.#tellDrain(queue)
      if (queue.bytes > 0) return true
    }
    if (this.isClosed) return false
    this.#queue = undefined
    if (this.#end !== undefined) this.#sendEnd()
    return false
  }

  #tellDrain(queue: SendQueue): void {
    if (!this.#isDrainAwaited || queue.bytes * 2 > this.#sending.streamBufferBytes) return
    this.#isDrainAwaited = false
    this.listener?.onDrain()
  }

  #sendHeaders(): void {
    this.hasAnswer = true
    const headers = this.#headers
    if (headers === undefined) return
    this.#headers = undefined
    this.#sending.headers(this.id, Flag.END_HEADERS, headers)
  }

  #beginData(length: number): number {
    this.sendWindowBytes -= length
    this.#sending.windowBytes -= length
    return this.#sending.output.beginData(length, this.id)
  }

  #sendEnd(): void {
    const sending = this.#sending
    this.#sendHeaders()
    if (this.#end === END_OF_DATA) sending.output.begin(0, FrameType.DATA, Flag.END_STREAM, this.id)
    else sending.headers(this.id, Flag.END_HEADERS | Flag.END_STREAM, this.#end!)
    // A client that still sends, or never ends its side, would keep the stream open (RFC 9113 8.1).
    if (!this.hasEnded) this.owner.reset(this.id, ErrorCode.NO_ERROR)
    this.#close()
  }

  #close(): void {
    this.isClosed = true
    this.#queue = undefined
    this.#sending.leave(this)
    this.owner.closed(this)
  }
}
