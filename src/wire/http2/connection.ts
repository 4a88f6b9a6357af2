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
  /** Called when the headers of a request have arrived. Set `stream.listener` to receive the body. */
  onRequest(stream: Http2Stream, head: RequestHead): void
}

export interface ConnectionOptions extends LivenessOptions {
  readonly limits: Http2Limits
  /** Shared by all connections of a server. */
  readonly counters: Http2Counters
  readonly buffers: BufferPool
  readonly occupancy: Occupancy
  /** A monotonic clock, in milliseconds. */
  readonly nowMs: () => number
}

/** A window below this size counts as tiny. A client can keep its window tiny to force a response into many small frames. */
const CRUMB_BYTES = 64

/**
 * The server side of one HTTP/2 connection (RFC 9113). It performs no I/O and has no timers: the owner of the socket drives it by calling
 * `receive`, `flush`, `sent`, `tick` and `lost`.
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
  /** The tasks waiting for the latest `afterRoundTrip` ping, and the value of `#output.writes` when that ping was queued. */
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

  /** Closes the connection with ENHANCE_YOUR_CALM to free its memory. */
  evict(): void {
    const message = 'open calls and unread responses use too much memory'
    if (!this.#isOver) this.#fail(new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, message, 'memory'))
  }

  /** Processes bytes read from the socket. A protocol violation sends GOAWAY and closes the connection. */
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

  /** Writes the frames that have been buffered since the sink's `schedule` was called. */
  flush(): void {
    this.#output.flush()
  }

  /** Reports that the sink has completed its oldest pending write. */
  sent(): void {
    this.#output.sent()
    if (!this.#isOver) this.sending.run()
  }

  /** Reports that the socket has closed, which aborts all open streams. */
  lost(): void {
    this.options.occupancy.occupants.delete(this)
    this.#isOver = true
    this.#requests.end()
  }

  /** Runs the keepalive check. Call it several times within the shortest of the configured timeouts. */
  tick(nowMs: number): void {
    if (this.#isOver) return
    const verdict = this.#liveness.check(nowMs)
    if (verdict === 'ping') this.#ping([])
    else if (verdict !== undefined) this.#close(verdict)
    this.#endIfDrained()
  }

  /**
   * Sends a PING and runs `task` when it is acknowledged. By then, everything that the client sent before it received the PING has arrived.
   * Calls that arrive together share one PING.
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

  /** Starts a graceful shutdown: rejects new requests and closes the connection once the open ones have completed (RFC 9113 §6.8). */
  drain(): void {
    if (this.#isOver || this.#isDraining) return
    this.#isDraining = true
    this.#goAway(WINDOW_BYTES_MAX, ErrorCode.NO_ERROR, '')
    // Wait one round trip, so that requests the client sent before it received GOAWAY are still served.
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
      throw new ConnectionError(
        ErrorCode.PROTOCOL_ERROR,
        'expected a CONTINUATION frame to complete the header block'
      )
    if (!this.#liveness.hasGreeted) {
      if (frame.type !== FrameType.SETTINGS || frame.flags & Flag.ACK)
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'the first frame must be SETTINGS')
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

  /** Handles connection-level frames, and the frames that are ignored: PRIORITY and unknown types. */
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
    // Acknowledge before sending more data, so that the client knows the new window size applies to it (RFC 9113 §6.5.3).
    this.#output.begin(0, FrameType.SETTINGS, Flag.ACK, 0)
    if (change !== 0) this.#requests.widenAll(change)
  }

  /** Handles a WINDOW_UPDATE frame (RFC 9113 §6.9). */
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
    if (increment === 0) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'the window increment is 0')
    if (this.sending.windowBytes > WINDOW_BYTES_MAX)
      throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, 'the flow-control window exceeds 2^31-1')
    this.sending.run()
  }

  /** Returns the current send window. Tiny updates to a large window are harmless: the C, C++ and Python clients send one per response. */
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

  /** Closes the connection if the client triggers acknowledgments without reading them, which would exhaust our memory. */
  #checkUnread(): void {
    const { unsentBytesMax, unreadAnswerBytesMax } = this.options.limits
    if (this.#output.unsentBytes > unsentBytesMax + unreadAnswerBytesMax) this.#close('unread')
  }

  #windowUpdate(increment: number): void {
    const at = this.#output.begin(4, FrameType.WINDOW_UPDATE, 0, 0)
    this.#output.bytes.writeUInt32BE(increment, at)
  }

  /** Handles a connection error (RFC 9113 §5.4.1). */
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
    `invalid length ${to - from} for a frame of type ${type}`
  )
}
