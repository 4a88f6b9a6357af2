import { unauthenticatedOwner } from '../../admission.js'
import { GrpcStatus } from '../../grpc-status.js'
import { type ConnectionOptions, Http2Connection } from '../connection.js'
import type { ByteSink } from '../frame-writer.js'
import type { RequestHead } from '../request-head.js'
import type { Http2Stream } from '../stream.js'
import type { RequestHandler } from '../stream-manager.js'
import { type CallOwner, GrpcCall } from './grpc-call.js'
import { GrpcHeaders } from './grpc-headers.js'
import type { DeframerOptions } from './message-deframer.js'
import { httpStatusHeaders } from './response-headers.js'

export interface GrpcOptions extends DeframerOptions, Omit<ConnectionOptions, 'owner'> {
  /** Called for each new call. Invoke `start` on the call to serve it, or `finish` to reject it. */
  readonly onCall: (call: GrpcCall, path: string) => void
}

/** The server side of one gRPC connection. Turns HTTP/2 requests into calls and enforces their deadlines. */
export class GrpcConnection implements RequestHandler, CallOwner {
  readonly http2: Http2Connection
  /** Deadlines of the calls that have one, on the `nowMs` clock. */
  readonly #deadlines = new Map<GrpcCall, number>()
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
    for (const [call, deadlineMs] of this.#deadlines) if (deadlineMs <= nowMs) call.expire()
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
        this.#deadlines.set(call, this.options.nowMs() + head.timeoutMs)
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
