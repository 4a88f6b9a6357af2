import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Logger, TickBudget } from '../../../src/kernel/index.js'
import { type ByteSink, GrpcConnection, type GrpcOptions } from '../../../src/wire/http2/index.js'
import type { FlushScheduler } from './flush-scheduler.js'
import type { UnauthenticatedThrottle } from './unauthenticated-throttle.js'

export interface SocketConnectionOptions extends GrpcOptions {
  readonly log: Logger
  readonly flushScheduler: FlushScheduler
  readonly throttle: UnauthenticatedThrottle
  /** The time spent on reading, in milliseconds. It is shared by all connections. */
  readonly readBudget: TickBudget
  readonly isUnauthenticated: (peer: string) => boolean
}

/** How long a client has to close its side after the server has ended the connection. */
const CLOSING_MS = 1000
/** Unauthenticated input is processed in slices of this size. The first slice is never throttled, so that a client can authenticate. */
const SLICE_BYTES = 2048
/** The time for reading from all connections in one event loop iteration. */
export const READ_MS_MAX = 10
/** Once that time is used up, a connection still gets this much for a new chunk, so that light clients do not wait for heavy ones. */
const TURN_MS = 2
/** Shorter reads are not counted, because counting the first read of an iteration schedules a task. */
const NEGLIGIBLE_MS = 0.25
/** A chunk of this size means that more input is waiting. Unless the socket is paused, Node.js reads up to 32 of them at once. */
const FULL_CHUNK_BYTES = 16 * 1024

/** Binds a `GrpcConnection` to its TCP or TLS socket. */
export class SocketConnection implements ByteSink {
  readonly #grpc: GrpcConnection
  readonly #sent = () => this.#grpc.http2.onWriteComplete()
  #endedMs: number | undefined
  #unauthenticatedBytes = 0
  /** Resumes processing the input that was held back by the throttle. */
  #resumeReading = () => {}

  constructor(
    private readonly socket: Duplex,
    private readonly options: SocketConnectionOptions
  ) {
    const { remoteAddress, remotePort } = socket as Partial<Socket>
    this.#grpc = new GrpcConnection(this, `${remoteAddress}:${remotePort}`, options)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', () => {})
    socket.on('close', () => {
      options.throttle.waiting.delete(this.#resumeReading)
      // A client may close its socket right after its last responses, which must still be delivered.
      this.#grpc.http2.afterInput(() => this.#grpc.http2.onSocketClosed())
    })
  }

  schedule(): void {
    this.options.flushScheduler.add(this)
  }

  /** Sends the frames buffered during this event loop iteration. */
  flush(): void {
    this.#grpc.http2.flush()
  }

  write(bytes: Buffer): void {
    this.socket.write(bytes, this.#sent)
  }

  end(): void {
    this.socket.end()
  }

  drain(): void {
    this.#grpc.http2.drain()
  }

  tick(nowMs: number): void {
    this.#grpc.tick(nowMs)
    if (!this.#grpc.http2.isClosed) return
    this.#endedMs ??= nowMs
    if (nowMs - this.#endedMs > CLOSING_MS) this.socket.destroy()
  }

  #read(chunk: Buffer): void {
    if (this.options.isUnauthenticated(this.#grpc.peer)) this.#readUnauthenticated(chunk)
    else this.#readAuthenticated(chunk)
  }

  /** One chunk can start hundreds of calls. If they take too long, the connection waits for its turns in later iterations. */
  #readAuthenticated(chunk: Buffer): void {
    const { readBudget } = this.options
    const isDone = this.#receive(chunk, readBudget.isExhausted ? TURN_MS : READ_MS_MAX, readBudget)
    if (isDone && (chunk.length < FULL_CHUNK_BYTES || !readBudget.isExhausted)) return
    this.socket.pause()
    const takeTurn = () => {
      if (this.#receive(undefined, TURN_MS, readBudget)) this.socket.resume()
      else readBudget.run(takeTurn)
    }
    readBudget.run(takeTurn)
  }

  #readUnauthenticated(chunk: Buffer): void {
    const { throttle, isUnauthenticated } = this.options
    let rest = chunk
    while (rest.length > 0 && isUnauthenticated(this.#grpc.peer)) {
      if (throttle.isExhausted && this.#unauthenticatedBytes >= SLICE_BYTES) {
        this.#waitForThrottle(rest)
        return
      }
      const slice = rest.subarray(0, SLICE_BYTES)
      rest = rest.subarray(slice.length)
      this.#unauthenticatedBytes += slice.length
      this.#receive(slice, Number.POSITIVE_INFINITY, throttle)
    }
    if (rest.length > 0) this.#readAuthenticated(rest)
  }

  #waitForThrottle(rest: Buffer): void {
    this.socket.pause()
    this.#resumeReading = () => {
      // It is safe to resume first. The socket emits no data until this function returns, and `#readUnauthenticated` can pause it again.
      this.socket.resume()
      this.#readUnauthenticated(rest)
    }
    this.options.throttle.waiting.add(this.#resumeReading)
  }

  /** Processes a chunk, or else the rest of the last one, for about `sliceMs`. Charges the time, and returns whether it has finished. */
  #receive(chunk: Buffer | undefined, sliceMs: number, budget: { spend(ms: number): void }): boolean {
    const { http2 } = this.#grpc
    const startMs = this.options.nowMs()
    try {
      return chunk === undefined ? http2.proceed(startMs + sliceMs) : http2.receive(chunk, startMs + sliceMs)
    } catch (error) {
      // Contain a bug in the protocol code to this one connection.
      this.options.log.error(
        { err: error },
        'unexpected error while reading from a client; closing the connection'
      )
      http2.onSocketClosed()
      this.socket.destroy()
      return true
    } finally {
      const elapsedMs = this.options.nowMs() - startMs
      if (elapsedMs > (budget === this.options.readBudget ? NEGLIGIBLE_MS : 0)) budget.spend(elapsedMs)
    }
  }
}
