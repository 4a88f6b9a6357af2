import { InFlightMap, type Owner, type Reservation, type SharedResource } from '../../kernel/index.js'
import type { Http2Counters, RefusalReason } from './counters.js'
import type { FloodGuard } from './flood-guard.js'
import type { Frame } from './frame-reader.js'
import { HeaderBlockAssembler } from './header-block-assembler.js'
import type { Http2Limits } from './limits.js'
import { ConnectionError, Flag, FrameType, Http2ErrorCode, protocolError } from './protocol.js'
import { ReceiveWindow } from './receive-window.js'
import type { RequestHead } from './request-head.js'
import { type DecodedHeaders, RequestHeaderDecoder } from './request-header-decoder.js'
import type { SendScheduler } from './send-scheduler.js'
import { Http2Stream, type Http2StreamOwner } from './stream.js'

export interface RequestHandler {
  /** Called when the headers of a request have arrived. Set `stream.listener` to receive the body. */
  onRequest(stream: Http2Stream, head: RequestHead): void
}

export interface StreamManagerOptions {
  readonly limits: Http2Limits
  /** Shared by all connections of a server. */
  readonly counters: Http2Counters
  readonly memory: SharedResource
  /** The owner of a new stream's memory, until the request handler transfers it to the authenticated caller. */
  readonly owner: Owner
}

/** `:status: 431`, encoded as a literal whose name is static index 8 (RFC 7541 §6.2.2). */
const HEADERS_TOO_LARGE = Buffer.from('\x08\x03431', 'latin1')
/** Number of streams remembered after the client closes them. A frame on one is an error; on other closed streams it is ignored. */
const ENDED_MAX = 32
/** Estimated memory of an open stream and its call, excluding the headers. */
const STREAM_BYTES = 5 * 1024

/** Manages the streams of one connection, and dispatches HEADERS, CONTINUATION, DATA and RST_STREAM frames to their listeners. */
export class StreamManager implements Http2StreamOwner {
  readonly streams = new InFlightMap<number, Http2Stream>()
  /** After GOAWAY, streams with a higher identifier are refused (RFC 9113 §6.8). */
  lastIdMax = 2 ** 31 - 1
  lastId = 0
  readonly #received: ReceiveWindow
  /** Stays empty. Forking it is cheaper than looking up the owner's account for each stream. */
  readonly #memory: Reservation
  #heldBytes = 0
  /** Number of closed streams whose handlers are still running. */
  #abandoned = 0
  readonly #blocks: HeaderBlockAssembler
  readonly #reader: RequestHeaderDecoder
  readonly #ended: number[] = []
  #endedCount = 0
  #from = 0
  #to = 0

  constructor(
    private readonly handler: RequestHandler,
    private readonly options: StreamManagerOptions,
    readonly scheduler: SendScheduler,
    private readonly floodGuard: FloodGuard,
    readonly evict: () => void
  ) {
    const { limits, memory, owner } = options
    this.#memory = memory.reserve(owner)
    this.#received = new ReceiveWindow(limits.connectionWindowBytes)
    this.#blocks = new HeaderBlockAssembler(limits.headerBytesMax)
    this.#reader = new RequestHeaderDecoder(limits)
  }

  /** Whether a header block is incomplete, in which case only a CONTINUATION frame may follow. */
  get isInHeaders(): boolean {
    return this.#blocks.isOpen
  }

  headers(frame: Frame): void {
    const { streamId, flags, bytes } = frame
    if (streamId % 2 === 0) throw protocolError(`a client cannot open even-numbered stream ${streamId}`)
    this.#stripPadding(frame)
    if (flags & Flag.PRIORITY) {
      checkPriority(frame, this.#from, this.#to)
      this.#from += 5
    }
    if (flags & Flag.END_HEADERS)
      this.#complete(streamId, flags, this.#reader.read(bytes, this.#from, this.#to))
    else this.#blocks.begin(streamId, flags, bytes.subarray(this.#from, this.#to))
  }

  continuation({ streamId, flags, bytes, from, to }: Frame): void {
    const block = this.#blocks.continue(streamId, flags, bytes.subarray(from, to))
    if (block !== undefined)
      this.#complete(streamId, this.#blocks.flags, this.#reader.read(block, 0, block.length))
  }

  data(frame: Frame): void {
    const { streamId, flags, bytes, from, to } = frame
    const hasEnded = (flags & Flag.END_STREAM) !== 0
    if (!this.#received.consume(to - from))
      throw new ConnectionError(
        Http2ErrorCode.FLOW_CONTROL_ERROR,
        'the client exceeded the connection flow-control window'
      )
    this.#stripPadding(frame)
    const stream = this.streams.get(streamId)
    if (stream === undefined) this.#onClosedStream(streamId)
    else if (stream.hasEnded) this.#streamError(stream, Http2ErrorCode.STREAM_CLOSED)
    else if (!stream.received.consume(to - from)) this.#streamError(stream, Http2ErrorCode.FLOW_CONTROL_ERROR)
    else {
      stream.hasEnded = hasEnded
      if (this.#to > this.#from) this.#deliver(stream, bytes)
      else if (!hasEnded) this.floodGuard.charge('idleFrames')
      if (hasEnded) this.#end(stream)
      else if (!stream.isClosed) this.#sendWindowUpdate(streamId, stream.received, stream.heldBytes)
    }
    this.#sendWindowUpdate(0, this.#received, this.#heldBytes)
  }

  /** Handles a RST_STREAM frame (RFC 9113 §6.4). */
  resetByClient({ streamId, from, to }: Frame): void {
    if (to - from !== 4)
      throw new ConnectionError(Http2ErrorCode.FRAME_SIZE_ERROR, 'a RST_STREAM frame must be 4 bytes long')
    this.checkNotIdle(streamId)
    const stream = this.streams.get(streamId)
    if (stream === undefined) return
    this.#remember(streamId)
    stream.hasEnded = true
    if (!stream.hasResponded) this.floodGuard.charge('resets')
    stream.abort()
  }

  /** Handles a WINDOW_UPDATE frame for a stream (RFC 9113 §6.9). */
  growWindow(streamId: number, bytes: number): void {
    this.checkNotIdle(streamId)
    const stream = this.streams.get(streamId)
    if (stream === undefined) return
    if (bytes === 0) this.#streamError(stream, Http2ErrorCode.PROTOCOL_ERROR)
    else if (!stream.adjustWindow(bytes)) this.#streamError(stream, Http2ErrorCode.FLOW_CONTROL_ERROR)
  }

  /** Applies a change of SETTINGS_INITIAL_WINDOW_SIZE to all stream windows, which may become negative (RFC 9113 §6.9.2). */
  adjustAllWindows(bytes: number): void {
    for (const stream of this.streams.values())
      if (!stream.adjustWindow(bytes))
        throw new ConnectionError(Http2ErrorCode.FLOW_CONTROL_ERROR, 'the flow-control window exceeds 2^31-1')
  }

  /** Throws if the stream is idle. Only HEADERS and PRIORITY frames are allowed on an idle stream (RFC 9113 §5.1). */
  checkNotIdle(streamId: number): void {
    if (streamId === 0 || streamId > this.lastId || streamId % 2 === 0)
      throw protocolError(`received a frame for idle stream ${streamId}`)
  }

  /** Aborts all streams because the connection has closed. */
  end(): void {
    for (const stream of this.streams.values()) stream.abort()
    this.#memory.close()
  }

  onStreamClosed(stream: Http2Stream): void {
    this.streams.delete(stream.id)
    this.#heldBytes -= stream.heldBytes
    // This stream may have exhausted the connection window. No further frame would then arrive to trigger an update, so send one now.
    if (stream.heldBytes > 0) this.#sendWindowUpdate(0, this.#received, this.#heldBytes)
  }

  onHeldBytesChange(stream: Http2Stream, changeBytes: number): void {
    this.#heldBytes += changeBytes
    if (changeBytes > 0) return
    if (!stream.hasEnded) this.#sendWindowUpdate(stream.id, stream.received, stream.heldBytes)
    this.#sendWindowUpdate(0, this.#received, this.#heldBytes)
  }

  reset(streamId: number, code: Http2ErrorCode): undefined {
    this.scheduler.output.uint32Frame(FrameType.RST_STREAM, streamId, code)
  }

  onAbandonedChange(change: 1 | -1): void {
    this.#abandoned += change
  }

  #complete(streamId: number, flags: number, headers: DecodedHeaders): void {
    const hasEnded = (flags & Flag.END_STREAM) !== 0
    const stream = this.streams.get(streamId)
    if (stream !== undefined) this.#trailers(stream, headers, hasEnded)
    else if (streamId > this.lastId) this.#open(streamId, headers, hasEnded)
    else if (headers === 'trailers') this.#onClosedStream(streamId)
    else {
      const code = this.#ended.includes(streamId)
        ? Http2ErrorCode.STREAM_CLOSED
        : Http2ErrorCode.PROTOCOL_ERROR
      throw new ConnectionError(code, `received request headers on closed stream ${streamId}`)
    }
  }

  /** Handles trailers, which must end the request (RFC 9113 §8.1). */
  #trailers(stream: Http2Stream, headers: DecodedHeaders, hasEnded: boolean): void {
    if (stream.hasEnded) this.#streamError(stream, Http2ErrorCode.STREAM_CLOSED)
    else if (headers !== 'trailers' || !hasEnded) this.#streamError(stream, Http2ErrorCode.PROTOCOL_ERROR)
    else {
      stream.hasEnded = true
      this.#end(stream)
    }
  }

  #open(streamId: number, headers: DecodedHeaders, hasEnded: boolean): void {
    this.lastId = streamId
    const stream = this.#admit(streamId, headers, hasEnded)
    if (stream === undefined) {
      if (hasEnded) this.#remember(streamId)
      return
    }
    stream.hasEnded = hasEnded
    this.handler.onRequest(stream, headers as RequestHead)
    if (hasEnded) this.#end(stream)
  }

  #admit(streamId: number, headers: DecodedHeaders, hasEnded: boolean): Http2Stream | undefined {
    const { limits } = this.options
    if (headers === 'tooLarge') {
      this.#reject(streamId, 'headers')
      this.scheduler.headers(streamId, Flag.END_HEADERS | Flag.END_STREAM, HEADERS_TOO_LARGE)
      if (!hasEnded) this.reset(streamId, Http2ErrorCode.NO_ERROR)
      return undefined
    }
    if (typeof headers === 'string') return this.#reject(streamId, 'malformed', Http2ErrorCode.PROTOCOL_ERROR)
    if (streamId > this.lastIdMax) return this.reset(streamId, Http2ErrorCode.REFUSED_STREAM)
    if (this.streams.size + this.#abandoned >= limits.streamsMax)
      return this.#reject(streamId, 'tooMany', Http2ErrorCode.REFUSED_STREAM)
    const stream = new Http2Stream(streamId, this, limits.streamWindowBytes, this.#memory.fork())
    // The caller is not known yet. If this could be refused, unauthenticated clients could lock everyone out.
    stream.memory.charge(STREAM_BYTES + headers.bytes)
    stream.memory.onEvict(this.evict)
    stream.expectedBytes = headers.contentLength
    this.streams.set(streamId, stream)
    return stream
  }

  #deliver(stream: Http2Stream, bytes: Buffer): void {
    const length = this.#to - this.#from
    if (stream.expectedBytes >= 0) {
      // A body that is longer than its `content-length` is malformed (RFC 9113 §8.1.1).
      if (length > stream.expectedBytes) {
        this.#streamError(stream, Http2ErrorCode.PROTOCOL_ERROR)
        return
      }
      stream.expectedBytes -= length
    }
    stream.listener?.onData(bytes, this.#from, this.#to)
  }

  #end(stream: Http2Stream): void {
    if (stream.isClosed) return
    if (stream.expectedBytes > 0) {
      this.#streamError(stream, Http2ErrorCode.PROTOCOL_ERROR)
      return
    }
    this.#remember(stream.id)
    stream.listener?.onEnd()
  }

  /** Handles a stream error (RFC 9113 §5.4.2). */
  #streamError(stream: Http2Stream, code: Http2ErrorCode): void {
    this.floodGuard.charge('resets')
    this.reset(stream.id, code)
    stream.abort()
  }

  #reject(streamId: number, reason: RefusalReason, code?: Http2ErrorCode): undefined {
    this.options.counters.refused[reason]++
    this.floodGuard.charge('resets')
    if (code !== undefined) this.reset(streamId, code)
  }

  /**
   * Handles a frame on a closed stream. The frame was either already in flight or is invalid. RFC 9113 §5.1 requires a connection error in
   * some invalid cases, but grpc-java sends pending data after cancelling a call, so only the stream is reset.
   */
  #onClosedStream(streamId: number): void {
    this.checkNotIdle(streamId)
    if (this.#ended.includes(streamId)) this.#reject(streamId, 'malformed', Http2ErrorCode.STREAM_CLOSED)
    else this.floodGuard.charge('idleFrames')
  }

  #remember(streamId: number): void {
    this.#ended[this.#endedCount++ % ENDED_MAX] = streamId
  }

  #sendWindowUpdate(streamId: number, window: ReceiveWindow, heldBytes: number): void {
    const bytes = window.replenish(heldBytes)
    if (bytes !== 0) this.scheduler.output.uint32Frame(FrameType.WINDOW_UPDATE, streamId, bytes)
  }

  /** Sets `#from` and `#to` to the payload without its padding (RFC 9113 §6.1). */
  #stripPadding({ flags, bytes, from, to }: Frame): void {
    this.#from = from
    this.#to = to
    if ((flags & Flag.PADDED) === 0) return
    this.#from++
    this.#to -= from < to ? bytes[from]! : 0
    if (this.#to < this.#from) throw protocolError('the padding is longer than the frame payload')
  }
}

/** Validates the priority fields of a frame, which are otherwise ignored (RFC 9113 §5.3.2 and §6.3). */
export function checkPriority({ streamId, bytes }: Frame, from: number, to: number): void {
  if (to - from < 5)
    throw new ConnectionError(Http2ErrorCode.FRAME_SIZE_ERROR, 'the priority fields must be 5 bytes long')
  if ((bytes.readUInt32BE(from) & 0x7fffffff) === streamId)
    throw protocolError(`stream ${streamId} depends on itself`)
}
