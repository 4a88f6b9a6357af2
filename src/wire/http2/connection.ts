import type { BufferPool } from './buffer-pool.js'
import type { EndReason, Http2Counters } from './counters.js'
import { type Frame, FrameReader } from './frame-reader.js'
import type { Http2Limits } from './limits.js'
import { Liveness, type LivenessOptions } from './liveness.js'
import type { Occupancy, Occupant } from './occupancy.js'
import { type ByteSink, Output } from './output.js'
import { Patience } from './patience.js'
import { checkPriority } from './priority.js'
import {
  ConnectionError,
  ErrorCode,
  FIRST_WINDOW_BYTES,
  Flag,
  FrameType,
  WINDOW_BYTES_MAX
} from './protocol.js'
import type { RequestHead } from './request-head.js'
import { Requests } from './requests.js'
import { Sending } from './sending.js'
import { announceSettings, readSettings } from './settings.js'
import type { Http2Stream } from './stream.js'

export interface RequestHandler {
  /** A request has begun. To receive its body, set `stream.listener`. */
  onRequest(stream: Http2Stream, head: RequestHead): void
}

export interface ConnectionOptions extends LivenessOptions {
  readonly limits: Http2Limits
  /** Shared by the connections of a server. */
  readonly counters: Http2Counters
  readonly buffers: BufferPool
  readonly occupancy: Occupancy
  /** A monotonic clock, in milliseconds. */
  readonly nowMs: () => number
}

/** Below this, a window is tiny. A client that keeps its window tiny cuts one answer into many small frames. */
const CRUMB_BYTES = 64

/**
 * The server's side of one HTTP/2 connection (RFC 9113): reads requests from bytes, and writes the bytes of answers. It has no socket
 * and no timer: the owner of both calls `receive`, `flush`, `sent`, `tick` and `lost`.
 */
export class Http2Connection implements Occupant {
  readonly sending: Sending
  readonly #reader = new FrameReader()
  readonly #output: Output
  readonly #requests: Requests
  readonly #patience: Patience
  readonly #liveness: Liveness
  #isOver = false
  #isDraining = false
  /** The tasks of the last ping of `afterRoundTrip`, and the value of `#output.writes` when it was queued. */
  #tasks: (() => void)[] = []
  #askedBefore = -1
  #isDrained = false

  constructor(
    private readonly sink: ByteSink,
    handler: RequestHandler,
    private readonly options: ConnectionOptions
  ) {
    const { limits, nowMs } = options
    this.#output = new Output(sink, options.buffers)
    this.sending = new Sending(this.#output, limits.unsentBytesMax, limits.streamBufferBytes)
    this.#patience = new Patience(nowMs)
    this.#requests = new Requests(handler, options, this.sending, this.#patience)
    this.#liveness = new Liveness(options, nowMs())
    options.occupancy.occupants.add(this)
    announceSettings(this.#output, limits)
    this.#windowUpdate(limits.connectionWindowBytes - FIRST_WINDOW_BYTES)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  get openStreams(): number {
    return this.#requests.streams.size
  }

  get occupiedBytes(): number {
    return this.#requests.occupiedBytes
  }

  evict(): void {
    const message = 'open calls and unread answers take too much memory'
    if (!this.#isOver) this.#fail(new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, message, 'memory'))
  }

  receive(chunk: Buffer): void {
    if (this.#isOver) return
    this.#liveness.isHeard = true
    const reader = this.#reader
    try {
      reader.give(chunk)
      while (!this.#isOver && reader.next()) this.#take(reader)
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      this.#fail(error)
    }
    this.#endIfDrained()
  }

  /** Sends the frames that were collected since the sink was asked to `schedule` this call. */
  flush(): void {
    this.#output.flush()
  }

  /** The sink has sent the oldest of the writes that it was given. */
  sent(): void {
    this.#output.sent()
    if (!this.#isOver) this.sending.run()
  }

  /** The socket has closed. The listeners of all open streams are told. */
  lost(): void {
    this.options.occupancy.occupants.delete(this)
    this.#isOver = true
    this.#requests.end()
  }

  /** Checks keepalive. Call this several times within the shortest of the times in the options. */
  tick(nowMs: number): void {
    if (this.#isOver) return
    const verdict = this.#liveness.check(nowMs)
    if (verdict === 'ping') this.#ping([])
    else if (verdict !== undefined) this.#close(verdict)
    this.#endIfDrained()
  }

  /**
   * Sends a ping and runs `task` after its answer. By then, everything that the client sent before it received the ping has arrived.
   * Calls that arrive together share a ping.
   */
  afterRoundTrip(task: () => void): void {
    const { writes } = this.#output
    if (this.#askedBefore === writes) this.#tasks.push(task)
    else {
      this.#tasks = [task]
      this.#askedBefore = writes
      this.#ping(this.#tasks)
    }
  }

  /** Refuses new requests, and closes the connection when the open ones have ended (RFC 9113 6.8). */
  drain(): void {
    if (this.#isOver || this.#isDraining) return
    this.#isDraining = true
    this.#goAway(WINDOW_BYTES_MAX, ErrorCode.NO_ERROR, '')
    // Requests that the client sent before it received GOAWAY are still served.
    const end = () => {
      if (this.#isOver) return
      this.#requests.lastIdMax = this.#requests.lastId
      this.#goAway(this.#requests.lastId, ErrorCode.NO_ERROR, '')
      this.#isDrained = true
      this.#endIfDrained()
    }
    this.#ping([end])
  }

  #take(frame: Frame): void {
    if (this.#requests.isInHeaders && frame.type !== FrameType.CONTINUATION)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'another frame interrupts the headers of a request')
    if (!this.#liveness.hasGreeted) {
      if (frame.type !== FrameType.SETTINGS || frame.flags & Flag.ACK)
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'the first frame is not SETTINGS')
      this.#liveness.hasGreeted = true
    }
    const requests = this.#requests
    if (frame.type === FrameType.DATA) requests.data(frame)
    else if (frame.type === FrameType.HEADERS) requests.headers(frame)
    else if (frame.type === FrameType.CONTINUATION) requests.continuation(frame)
    else if (frame.type === FrameType.RST_STREAM) requests.resetByClient(frame)
    else if (frame.type === FrameType.WINDOW_UPDATE) this.#widen(frame)
    else this.#control(frame)
  }

  /** Frames that concern the connection, and frames that we ignore: PRIORITY and unknown types. */
  #control(frame: Frame): void {
    const { type, flags, streamId, from, to } = frame
    const isOfStream = type === FrameType.PRIORITY
    if (type <= FrameType.GOAWAY && (isOfStream === (streamId === 0) || type === FrameType.PUSH_PROMISE))
      throw new ConnectionError(
        ErrorCode.PROTOCOL_ERROR,
        `a frame of type ${type} is not allowed on stream ${streamId}`
      )
    if (isOfStream && to - from !== 5) throw wrongFrame(frame)
    if (isOfStream) checkPriority(frame, from, to)
    if (type === FrameType.SETTINGS) this.#settings(frame)
    else if (type === FrameType.PING) {
      if (to - from !== 8) throw wrongFrame(frame)
      if (flags & Flag.ACK) this.#liveness.pong()
      else this.#pong(frame)
    }
    if (type !== FrameType.SETTINGS) this.#patience.strain('idleFrames')
    this.#checkUnread()
  }

  #settings(frame: Frame): void {
    const { flags, from, to } = frame
    if (flags & Flag.ACK) {
      if (to > from) throw wrongFrame(frame)
      return
    }
    this.#patience.strain('settings')
    const { streamWindowBytes } = this.sending
    readSettings(frame, this.sending)
    const change = this.sending.streamWindowBytes - streamWindowBytes
    // The ACK is sent before more data, so that the client knows that the new windows apply to it (RFC 9113 6.5.3).
    this.#output.begin(0, FrameType.SETTINGS, Flag.ACK, 0)
    if (change !== 0) this.#requests.widenAll(change)
  }

  /** RFC 9113 6.9. */
  #widen(frame: Frame): void {
    const { bytes, from, to, streamId } = frame
    if (to - from !== 4) throw wrongFrame(frame)
    const increment = bytes.readUInt32BE(from) & WINDOW_BYTES_MAX
    const isCrumb = increment < CRUMB_BYTES && this.#windowOf(streamId) < CRUMB_BYTES
    this.#patience.strain(isCrumb ? 'crumbs' : 'idleFrames')
    if (streamId !== 0) {
      this.#requests.widen(streamId, increment)
      return
    }
    this.sending.windowBytes += increment
    if (increment === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a window grows by 0')
    if (this.sending.windowBytes > WINDOW_BYTES_MAX)
      throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, 'a window is too large')
    this.sending.run()
  }

  /** Tiny updates of a large window are harmless: gRPC clients in C, C++ and Python send one for each answer. */
  #windowOf(streamId: number): number {
    if (streamId === 0) return this.sending.windowBytes
    return this.#requests.streams.get(streamId)?.sendWindowBytes ?? WINDOW_BYTES_MAX
  }

  #ping(tasks: (() => void)[]): void {
    this.#liveness.asked(tasks)
    const at = this.#output.begin(8, FrameType.PING, 0, 0)
    this.#output.bytes.fill(0, at, at + 8)
  }

  #pong({ bytes, from, to }: Frame): void {
    const at = this.#output.begin(8, FrameType.PING, Flag.ACK, 0)
    bytes.copy(this.#output.bytes, at, from, to)
  }

  /** A client that causes answers and does not read them would fill our memory. */
  #checkUnread(): void {
    const { unsentBytesMax, unreadAnswerBytesMax } = this.options.limits
    if (this.#output.unsentBytes > unsentBytesMax + unreadAnswerBytesMax) this.#close('unread')
  }

  #windowUpdate(increment: number): void {
    const at = this.#output.begin(4, FrameType.WINDOW_UPDATE, 0, 0)
    this.#output.bytes.writeUInt32BE(increment, at)
  }

  /** RFC 9113 5.4.1. */
  #fail({ code, message, reason }: ConnectionError): void {
    this.#goAway(this.#requests.lastId, code, message)
    this.#close(reason)
  }

  #goAway(lastId: number, code: ErrorCode, reason: string): void {
    const at = this.#output.begin(8 + reason.length, FrameType.GOAWAY, 0, 0)
    const { bytes } = this.#output
    bytes.writeUInt32BE(lastId, at)
    bytes.writeUInt32BE(code, at + 4)
    bytes.write(reason, at + 8, 'latin1')
  }

  #close(reason: EndReason): void {
    this.options.counters.ended[reason]++
    this.#isOver = true
    this.#requests.end()
    this.#output.flush()
    this.sink.end()
  }

  #endIfDrained(): void {
    if (!this.#isDrained || this.#isOver || this.openStreams > 0) return
    this.#isOver = true
    this.#output.flush()
    this.sink.end()
  }
}

function wrongFrame({ type, from, to }: Frame): ConnectionError {
  return new ConnectionError(
    ErrorCode.FRAME_SIZE_ERROR,
    `a frame of type ${type} may not have ${to - from} bytes`
  )
}
