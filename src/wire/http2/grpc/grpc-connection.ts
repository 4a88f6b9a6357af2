import { InFlightMap, type Reservation } from '../../../kernel/index.js'
import { unauthenticatedOwner } from '../../admission.js'
import {
  type CallListener,
  contentErasedError,
  type GrpcMethod,
  MESSAGE_PREFIX_BYTES,
  type MessageBatch,
  type OversizeReader,
  type TransportCall,
  toCallStatus
} from '../../grpc/index.js'
import { GrpcStatus } from '../../grpc-status.js'
import { type ConnectionOptions, Http2Connection } from '../connection.js'
import type { ByteSink } from '../frame-writer.js'
import type { RequestHead } from '../request-head.js'
import type { Http2Stream, Http2StreamListener } from '../stream.js'
import type { RequestHandler } from '../stream-manager.js'
import { GrpcHeaders } from './grpc-headers.js'
import { type DeframerOptions, MessageDeframer, type MessageSink } from './message-deframer.js'
import { errorTrailers, httpStatusHeaders, okTrailers, responseHeaders } from './response-headers.js'

export interface GrpcOptions extends DeframerOptions, Omit<ConnectionOptions, 'owner'> {
  /** Called for each new call. Invoke `start` on the call to serve it, or `finish` to reject it. */
  readonly onCall: (call: GrpcCall, path: string) => void
  /** Called before each request message is delivered. It may flush any connection. */
  readonly beforeMessage?: () => void
}

/** The server side of one gRPC connection. Turns HTTP/2 requests into calls and enforces their deadlines. */
export class GrpcConnection implements RequestHandler {
  readonly http2: Http2Connection
  /** Deadlines of the calls that have one, on the `nowMs` clock. */
  readonly #deadlines = new InFlightMap<GrpcCall, { call: GrpcCall; atMs: number }>()
  /** `afterRoundTrip` tasks whose PING has been acknowledged. */
  #ackedTasks: (() => void)[] = []

  constructor(
    sink: ByteSink,
    readonly peer: string,
    readonly options: GrpcOptions
  ) {
    this.http2 = new Http2Connection(sink, this, { ...options, owner: unauthenticatedOwner(peer) })
  }

  /** Expires overdue calls and runs `Http2Connection.tick`. The tick interval determines how precise deadlines are. */
  tick(nowMs: number): void {
    for (const { call, atMs } of this.#deadlines.values()) if (atMs <= nowMs) call.expire()
    this.http2.tick(nowMs)
  }

  onRequest(stream: Http2Stream, request: RequestHead): void {
    request.derived ??= new GrpcHeaders(request)
    const head = request.derived as GrpcHeaders
    if (head.httpStatus !== 200) {
      stream.end(httpStatusHeaders(head.httpStatus))
      return
    }
    const call = new GrpcCall(stream, head, this)
    if (Number.isNaN(head.timeoutMs)) call.finish(GrpcStatus.INTERNAL, 'The grpc-timeout header is malformed')
    else {
      if (head.timeoutMs !== Number.POSITIVE_INFINITY)
        this.#deadlines.set(call, { call, atMs: this.options.nowMs() + head.timeoutMs })
      this.options.onCall(call, head.path)
    }
  }

  /**
   * Runs `task` after a PING round trip. A Node.js client puts the PING acknowledgment ahead of the other frames in the same write, and one
   * of those may be a RST_STREAM. The task is therefore deferred until those frames have been read. Tasks that share a PING run together,
   * so that their event appends are batched.
   */
  afterRoundTrip(task: () => void): void {
    this.http2.afterRoundTrip(() => {
      if (this.#ackedTasks.push(task) === 1)
        setImmediate(() => this.http2.afterInput(() => this.#runAckedTasks()))
    })
  }

  onCallEnded(call: GrpcCall): void {
    if (this.#deadlines.size > 0) this.#deadlines.delete(call)
  }

  #runAckedTasks(): void {
    const tasks = this.#ackedTasks
    this.#ackedTasks = []
    for (const task of tasks) task()
  }
}

/** The message prefix. All calls can share this buffer because a stream copies it on write. */
const PREFIX = Buffer.alloc(MESSAGE_PREFIX_BYTES)
const NO_PREFIX = Buffer.alloc(0)

/** One gRPC call on an HTTP/2 stream. */
export class GrpcCall implements TransportCall, Http2StreamListener, MessageSink {
  readonly peer: string
  readonly memory: Reservation
  readonly #deframer: MessageDeframer
  #listener: CallListener | undefined
  #kind: GrpcMethod['kind'] = 'unary'
  #hasResponded = false

  constructor(
    private readonly stream: Http2Stream,
    readonly metadata: GrpcHeaders,
    private readonly connection: GrpcConnection
  ) {
    this.peer = connection.peer
    this.memory = stream.memory
    this.#deframer = new MessageDeframer(this, connection.options, metadata.encoding, stream.memory)
    stream.listener = this
  }

  get isAborted(): boolean {
    return this.stream.isClosed
  }

  get unsentBytes(): number {
    return this.stream.queuedBytes
  }

  start(listener: CallListener, kind: GrpcMethod['kind'], messageBytesMax?: number): void {
    this.#listener = listener
    this.#kind = kind
    if (messageBytesMax !== undefined) this.#deframer.limit(messageBytesMax)
  }

  pause(isUnauthenticated?: boolean): void {
    this.#deframer.pause(isUnauthenticated)
  }

  resume(): void {
    this.#deframer.resume()
  }

  write(message: Buffer): boolean {
    this.#respond()
    PREFIX.writeUInt32BE(message.length, 1)
    return this.stream.write(PREFIX, message)
  }

  writeBatch({ bytes }: MessageBatch): boolean {
    this.#respond()
    return this.stream.write(NO_PREFIX, bytes)
  }

  finish(status: GrpcStatus, description: string, errorCode?: string): void {
    this.#close()
    if (status === GrpcStatus.OK) {
      this.#respond()
      this.stream.end(okTrailers)
    } else this.stream.end(errorTrailers(status, description, errorCode, !this.#hasResponded))
  }

  evict(): void {
    this.stream.evict()
  }

  release(): void {
    this.stream.release()
  }

  whileHolding(): Iterable<void> {
    return this.stream.whileQueued()
  }

  /** The response may end in the middle of a message. Clients drop that part, because the status is an error. */
  discard(): void {
    const { status, description, errorCode } = toCallStatus(contentErasedError())
    this.stream.clearQueue()
    this.#interrupt(status, description, errorCode)
  }

  /** Fails the call with DEADLINE_EXCEEDED. */
  expire(): void {
    this.#interrupt(GrpcStatus.DEADLINE_EXCEEDED, 'The call exceeded its deadline')
  }

  onData(bytes: Buffer, from: number, to: number): void {
    this.#deframer.push(bytes, from, to)
  }

  onEnd(): void {
    this.#deframer.end()
  }

  onMessage(message: Buffer): void {
    this.connection.options.beforeMessage?.()
    this.#listener?.onMessage(message)
  }

  /** Called when END_STREAM has arrived and all messages have been delivered. */
  onComplete(): void {
    // This half-close commits the call, or ends it in order. A Node.js client also half-closes when it cancels, so wait for a possible
    // RST_STREAM.
    const mayBeCancelled = this.metadata.mayBeNodeJsClient && !this.connection.http2.cancelsByReset
    if ((this.#kind === 'clientStream' || this.#kind === 'bidiStream') && mayBeCancelled)
      this.connection.afterRoundTrip(() => this.#listener?.onEnd())
    else this.#listener?.onEnd()
  }

  onHeld(bytes: number): void {
    this.stream.hold(bytes)
  }

  onOversize(error: Error): OversizeReader | undefined {
    return this.#listener?.onOversize?.(error)
  }

  onError(error: Error): void {
    this.#listener?.onError(error)
  }

  onAbort(): boolean {
    const listener = this.#listener
    this.#close()
    return listener?.onAbort() ?? false
  }

  onDrain(): void {
    this.#listener?.onDrain()
  }

  #interrupt(status: GrpcStatus, description: string, errorCode?: string): void {
    const listener = this.#listener
    this.finish(status, description, errorCode)
    if (listener?.onAbort()) this.stream.abandon()
  }

  #respond(): void {
    if (this.#hasResponded) return
    this.#hasResponded = true
    this.stream.respond(responseHeaders)
  }

  #close(): void {
    this.#listener = undefined
    this.#deframer.close()
    this.connection.onCallEnded(this)
  }
}
