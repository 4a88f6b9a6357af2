import type { ConnectionCloseReason } from './counters.js'
import { FloodGuard } from './flood-guard.js'
import { type Frame, FrameReader } from './frame-reader.js'
import { type BufferPool, type ByteSink, FrameWriter } from './frame-writer.js'
import { KeepaliveMonitor, type KeepaliveOptions } from './keepalive-monitor.js'
import {
  ConnectionError,
  Flag,
  FrameType,
  Http2ErrorCode,
  INITIAL_WINDOW_BYTES,
  protocolError,
  WINDOW_BYTES_MAX
} from './protocol.js'
import { SendScheduler } from './send-scheduler.js'
import { applySettings, writeSettings } from './settings.js'
import {
  checkPriority,
  type RequestHandler,
  StreamManager,
  type StreamManagerOptions
} from './stream-manager.js'

export interface ConnectionOptions extends KeepaliveOptions, StreamManagerOptions {
  readonly buffers: BufferPool
  /** A monotonic clock, in milliseconds. */
  readonly nowMs: () => number
}

/** A flow-control window below this size counts as tiny. An attacker can keep its window tiny to split a response into many frames. */
const TINY_WINDOW_BYTES = 64
/** Reading the clock after every frame would cost 1% of a small call. */
const FRAMES_PER_CHECK = 4

/**
 * The server side of one HTTP/2 connection (RFC 9113). It performs no I/O and has no timers: the owner of the socket drives it by calling
 * `receive`, `flush`, `sent`, `tick` and `lost`.
 */
export class Http2Connection {
  readonly scheduler: SendScheduler
  /** Whether the client has sent `Setting.CANCELS_BY_RESET`. */
  cancelsByReset = false
  readonly #reader = new FrameReader()
  readonly #output: FrameWriter
  readonly #streams: StreamManager
  readonly #floodGuard: FloodGuard
  readonly #liveness: KeepaliveMonitor
  #isClosed = false
  #isDraining = false
  /** The tasks waiting for the latest `afterRoundTrip` PING. `#pingQueuedAt` is the value of `#output.writes` when it was queued. */
  #tasks: (() => void)[] = []
  #pingQueuedAt = -1
  #isDrained = false
  /** The tasks of `afterInput`. Undefined unless input is waiting for `proceed`. */
  #afterInput: (() => void)[] | undefined

  constructor(
    private readonly sink: ByteSink,
    handler: RequestHandler,
    private readonly options: ConnectionOptions
  ) {
    const { limits, nowMs } = options
    this.#output = new FrameWriter(sink, options.buffers)
    this.scheduler = new SendScheduler(this.#output, limits.unsentBytesMax, limits.streamBufferBytes)
    this.#floodGuard = new FloodGuard(nowMs)
    this.#streams = new StreamManager(handler, options, this.scheduler, this.#floodGuard, () => this.#evict())
    this.#liveness = new KeepaliveMonitor(options, nowMs())
    writeSettings(this.#output, limits)
    this.#output.uint32Frame(FrameType.WINDOW_UPDATE, 0, limits.connectionWindowBytes - INITIAL_WINDOW_BYTES)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** The id of the newest stream. It changes whenever the client starts a request. */
  get lastStreamId(): number {
    return this.#streams.lastId
  }

  get openStreams(): number {
    return this.#streams.streams.size
  }

  /** The memory of the writes that the sink has not completed. No stream is charged for it. */
  get pendingWriteBytes(): number {
    return this.#output.heldBytes
  }

  /** Closes the connection with ENHANCE_YOUR_CALM to free its memory. */
  #evict(): void {
    const message = 'open calls and unread responses use too much memory'
    if (!this.#isClosed) this.#fail(new ConnectionError(Http2ErrorCode.ENHANCE_YOUR_CALM, message, 'memory'))
  }

  /**
   * Processes bytes read from the socket. On a protocol violation, sends GOAWAY and closes the connection. Returns false if it has stopped
   * because `nowMs` reached `untilMs`. In that case, call `proceed` until it returns true, before you pass further bytes.
   */
  receive(chunk: Buffer, untilMs = Number.POSITIVE_INFINITY): boolean {
    if (this.#isClosed) return true
    this.#reader.push(chunk)
    return this.proceed(untilMs)
  }

  /** Like a `receive` that is interrupted before its first frame. */
  enqueue(chunk: Buffer): void {
    if (this.#isClosed) return
    this.#reader.push(chunk)
    this.#afterInput ??= []
  }

  /** Continues after `enqueue` or an interrupted `receive`, with at least one frame. */
  proceed(untilMs: number): boolean {
    this.#liveness.hasReceived = true
    const reader = this.#reader
    try {
      for (let frames = 0; !this.#isClosed && reader.next(); frames++) {
        this.#onFrame(reader)
        if (frames % FRAMES_PER_CHECK !== 0 || this.options.nowMs() < untilMs) continue
        this.#afterInput ??= []
        return false
      }
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      this.#fail(error)
    }
    const tasks = this.#afterInput
    this.#afterInput = undefined
    if (tasks !== undefined) for (const task of tasks) task()
    this.#endIfDrained()
    return true
  }

  /** Runs `task` now or, if input is waiting for `proceed`, once it has been processed. */
  afterInput(task: () => void): void {
    if (this.#afterInput === undefined) task()
    else this.#afterInput.push(task)
  }

  /** Writes the frames that have been buffered since the sink's `schedule` was called. */
  flush(): void {
    this.#output.flush()
  }

  /** Reports that the sink has completed its oldest pending write. */
  onWriteComplete(): void {
    this.#output.sent()
    if (!this.#isClosed) this.scheduler.run()
  }

  /** Reports that the socket has closed. All open streams are aborted. */
  onSocketClosed(): void {
    this.#isClosed = true
    this.#reader.releaseChunk()
    this.#streams.end()
  }

  /** Reports that the server is not reading from the socket, so that the client's silence is not held against it. */
  onReadDelayed(): void {
    this.#liveness.hasReceived = true
  }

  /** Runs the keepalive check. Call it several times within the shortest of the configured timeouts. */
  tick(nowMs: number): void {
    if (this.#isClosed) return
    const action = this.#liveness.check(nowMs)
    if (action === 'ping') this.#ping([])
    else if (action !== undefined) this.#close(action)
    this.#endIfDrained()
  }

  /**
   * Sends a PING and runs `task` when it is acknowledged. By then, everything that the client sent before it received the PING has arrived.
   * Tasks that are added before the next write share one PING.
   */
  afterRoundTrip(task: () => void): void {
    const { writes } = this.#output
    if (this.#pingQueuedAt === writes) this.#tasks.push(task)
    else {
      this.#tasks = [task]
      this.#pingQueuedAt = writes
      this.#ping(this.#tasks)
    }
  }

  /** Starts a graceful shutdown: rejects new requests and closes the connection once the open ones have completed (RFC 9113 §6.8). */
  drain(): void {
    if (this.#isClosed || this.#isDraining) return
    this.#isDraining = true
    this.#goAway(WINDOW_BYTES_MAX, Http2ErrorCode.NO_ERROR, '')
    // The client may send more requests before it receives GOAWAY. Wait one round trip so that they are still served.
    const end = () => {
      if (this.#isClosed) return
      this.#streams.lastIdMax = this.#streams.lastId
      this.#goAway(this.#streams.lastId, Http2ErrorCode.NO_ERROR, '')
      this.#isDrained = true
      this.#endIfDrained()
    }
    this.#ping([end])
  }

  #onFrame(frame: Frame): void {
    if (this.#streams.isInHeaders && frame.type !== FrameType.CONTINUATION)
      throw protocolError('expected a CONTINUATION frame to complete the header block')
    if (!this.#liveness.hasPreface) {
      if (frame.type !== FrameType.SETTINGS || frame.flags & Flag.ACK)
        throw protocolError('the first frame must be SETTINGS')
      this.#liveness.hasPreface = true
    }
    const streams = this.#streams
    if (frame.type === FrameType.DATA) streams.data(frame)
    else if (frame.type === FrameType.HEADERS) streams.headers(frame)
    else if (frame.type === FrameType.CONTINUATION) streams.continuation(frame)
    else if (frame.type === FrameType.RST_STREAM) streams.resetByClient(frame)
    else if (frame.type === FrameType.WINDOW_UPDATE) this.#onWindowUpdate(frame)
    else this.#onControlFrame(frame)
  }

  /** Handles connection-level frames, and the frames that are ignored: PRIORITY and unknown types. */
  #onControlFrame(frame: Frame): void {
    const { type, flags, streamId, from, to } = frame
    const isPriority = type === FrameType.PRIORITY
    if (type <= FrameType.GOAWAY && (isPriority === (streamId === 0) || type === FrameType.PUSH_PROMISE))
      throw protocolError(`a frame of type ${type} is not allowed on stream ${streamId}`)
    if (isPriority && to - from !== 5) throw frameSizeError(frame)
    if (isPriority) checkPriority(frame, from, to)
    if (type === FrameType.SETTINGS) this.#onSettings(frame)
    else if (type === FrameType.PING) {
      if (to - from !== 8) throw frameSizeError(frame)
      if (flags & Flag.ACK) this.#liveness.onPingAck()
      else this.#pong(frame)
    }
    if (type !== FrameType.SETTINGS) this.#floodGuard.charge('idleFrames')
    this.#checkUnread()
  }

  #onSettings(frame: Frame): void {
    const { flags, from, to } = frame
    if (flags & Flag.ACK) {
      if (to > from) throw frameSizeError(frame)
      return
    }
    this.#floodGuard.charge('settings')
    const { streamWindowBytes } = this.scheduler
    applySettings(frame, this)
    const change = this.scheduler.streamWindowBytes - streamWindowBytes
    // Acknowledge first, so that the client knows that the data which follows uses the new window size (RFC 9113 §6.5.3).
    this.#output.begin(0, FrameType.SETTINGS, Flag.ACK, 0)
    if (change !== 0) this.#streams.adjustAllWindows(change)
  }

  /** Handles a WINDOW_UPDATE frame (RFC 9113 §6.9). */
  #onWindowUpdate(frame: Frame): void {
    const { bytes, from, to, streamId } = frame
    if (to - from !== 4) throw frameSizeError(frame)
    const increment = bytes.readUInt32BE(from) & WINDOW_BYTES_MAX
    const isTiny = increment < TINY_WINDOW_BYTES && this.#windowOf(streamId) < TINY_WINDOW_BYTES
    this.#floodGuard.charge(isTiny ? 'crumbs' : 'idleFrames')
    if (streamId !== 0) {
      this.#streams.growWindow(streamId, increment)
      return
    }
    this.scheduler.windowBytes += increment
    if (increment === 0) throw protocolError('the flow-control window increment must not be 0')
    if (this.scheduler.windowBytes > WINDOW_BYTES_MAX)
      throw new ConnectionError(Http2ErrorCode.FLOW_CONTROL_ERROR, 'the flow-control window exceeds 2^31-1')
    this.scheduler.run()
  }

  /** Returns the send window, for flood detection. Tiny updates to a large window are normal for C, C++ and Python clients. */
  #windowOf(streamId: number): number {
    if (streamId === 0) return this.scheduler.windowBytes
    return this.#streams.streams.get(streamId)?.sendWindowBytes ?? WINDOW_BYTES_MAX
  }

  #ping(tasks: (() => void)[]): void {
    this.#liveness.pingSent(tasks)
    const at = this.#output.begin(8, FrameType.PING, 0, 0)
    this.#output.bytes.fill(0, at, at + 8)
  }

  #pong({ bytes, from, to }: Frame): void {
    const at = this.#output.begin(8, FrameType.PING, Flag.ACK, 0)
    bytes.copy(this.#output.bytes, at, from, to)
  }

  /** Closes the connection if the client keeps triggering acknowledgments but does not read them. They would otherwise exhaust memory. */
  #checkUnread(): void {
    const { unsentBytesMax, unsentControlBytesMax } = this.options.limits
    if (this.#output.unsentBytes > unsentBytesMax + unsentControlBytesMax) this.#close('unread')
  }

  /** Handles a connection error (RFC 9113 §5.4.1). */
  #fail({ code, message, reason }: ConnectionError): void {
    this.#goAway(this.#streams.lastId, code, message)
    this.#close(reason)
  }

  #goAway(lastId: number, code: Http2ErrorCode, reason: string): void {
    const at = this.#output.begin(8 + reason.length, FrameType.GOAWAY, 0, 0)
    const { bytes } = this.#output
    bytes.writeUInt32BE(lastId, at)
    bytes.writeUInt32BE(code, at + 4)
    bytes.write(reason, at + 8, 'latin1')
  }

  /** Closes the connection and counts the `reason` in the metrics. A graceful shutdown has no `reason` and is not counted. */
  #close(reason?: ConnectionCloseReason): void {
    if (reason !== undefined) this.options.counters.ended[reason]++
    this.#isClosed = true
    this.#streams.end()
    this.#output.flush()
    this.sink.end()
  }

  #endIfDrained(): void {
    if (this.#isDrained && !this.#isClosed && this.openStreams === 0) this.#close()
  }
}

function frameSizeError({ type, from, to }: Frame): ConnectionError {
  return new ConnectionError(
    Http2ErrorCode.FRAME_SIZE_ERROR,
    `invalid length ${to - from} for a frame of type ${type}`
  )
}
