import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Logger, Owner, Reservation } from '../../../src/kernel/index.js'
import { type ByteSink, GrpcConnection, type GrpcOptions } from '../../../src/wire/http2/index.js'
import type { FlushScheduler } from './flush-scheduler.js'
import { type ReadBudget, TURN_MS } from './read-budget.js'
import type { UnauthenticatedThrottle } from './unauthenticated-throttle.js'

export interface SocketConnectionOptions extends GrpcOptions {
  readonly log: Logger
  readonly flushScheduler: FlushScheduler
  readonly throttle: UnauthenticatedThrottle
  readonly readBudget: ReadBudget
  readonly ownerOf: (peer: string) => Owner
  readonly isUnauthenticated: (peer: string) => boolean
}

/** How long a client has to close its side after the server has ended the connection. */
const CLOSING_MS = 1000
/** Unauthenticated input is processed in slices of this size. The first slice is never throttled, so that a client can authenticate. */
const SLICE_BYTES = 2048
/** A chunk of this size means that more input is waiting. Unless the socket is paused, Node.js reads up to 32 of them at once. */
const FULL_CHUNK_BYTES = 16 * 1024
/** A paused socket may still complete one read. */
const READ_BYTES_MAX = 64 * 1024
/** The minimum charge for a chunk that waits. It also limits their number. */
const CHUNK_BYTES_MIN = 1024

/** Binds a `GrpcConnection` to its TCP or TLS socket. */
export class SocketConnection implements ByteSink {
  readonly #grpc: GrpcConnection
  readonly #sent = () => this.#grpc.http2.onWriteComplete()
  /** The charge for unprocessed input. It exists while the connection waits for the read budget or the throttle. */
  #inputMemory: Reservation | undefined
  /** The charge for output that the socket had not accepted at the last tick. */
  #outputMemory: Reservation | undefined
  #endedMs: number | undefined
  #unauthenticatedBytes = 0
  /** Resumes processing the input that was held back by the throttle. */
  #resumeReading: (() => void) | undefined

  constructor(
    private readonly socket: Duplex,
    private readonly options: SocketConnectionOptions
  ) {
    const { remoteAddress, remotePort } = socket as Partial<Socket>
    this.#grpc = new GrpcConnection(this, `${remoteAddress}:${remotePort}`, options)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', () => {})
    socket.on('close', () => {
      if (this.#resumeReading && options.throttle.waiting.delete(this.#resumeReading))
        this.#inputMemory?.close()
      this.#outputMemory?.close()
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
    this.#chargeOutput()
    if (!this.#grpc.http2.isClosed) return
    this.#endedMs ??= nowMs
    if (nowMs - this.#endedMs > CLOSING_MS) this.socket.destroy()
  }

  #read(chunk: Buffer): void {
    const { readBudget, isUnauthenticated } = this.options
    if (this.socket.destroyed && this.#grpc.http2.isClosed) return
    if (this.#inputMemory !== undefined || readBudget.allowanceMs === 0) {
      this.#grpc.http2.enqueue(chunk)
      this.#waitForTurn(chunk)
    } else if (isUnauthenticated(this.#grpc.peer)) this.#readUnauthenticated(chunk)
    else this.#readAuthenticated(chunk)
  }

  /** One chunk can start hundreds of calls. If they take too long, the connection waits for its turns in later iterations. */
  #readAuthenticated(chunk: Buffer): void {
    const { readBudget } = this.options
    const isDone = this.#receive(chunk, readBudget.allowanceMs)
    if (!isDone || (chunk.length >= FULL_CHUNK_BYTES && readBudget.isExhausted)) this.#waitForTurn(chunk)
  }

  /** The socket keeps flowing while little input waits, so that thousands of light clients are not each charged for a full read. */
  #waitForTurn(chunk: Buffer): void {
    const isWaiting = this.#inputMemory !== undefined
    const memory = this.#chargeInput(chunk)
    if (memory.amount >= FULL_CHUNK_BYTES) this.#pause(memory)
    if (isWaiting) return
    const queueTurn = () => this.options.readBudget.run(takeTurn, memory.owner.context)
    const takeTurn = () => (this.#receive(undefined, TURN_MS) ? this.#endWait() : queueTurn())
    queueTurn()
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
    this.#pause(this.#chargeInput(rest))
    this.#resumeReading = () => {
      // It is safe to resume first. The socket emits no data until this function returns, and `#readUnauthenticated` can pause it again.
      this.#endWait()
      this.#resumeReading = undefined
      this.#readUnauthenticated(rest)
    }
    this.options.throttle.waiting.add(this.#resumeReading)
  }

  #chargeInput(chunk: Buffer): Reservation {
    this.#inputMemory ??= this.#reserve()
    this.#inputMemory.charge(Math.max(CHUNK_BYTES_MIN, chunk.buffer.byteLength))
    return this.#inputMemory
  }

  #pause(memory: Reservation): void {
    this.socket.pause()
    memory.charge(READ_BYTES_MAX)
  }

  #endWait(): void {
    this.#inputMemory?.close()
    this.#inputMemory = undefined
    this.socket.resume()
  }

  /** Nearly all writes complete at once, so the rest is charged once per tick instead of for each write. */
  #chargeOutput(): void {
    const { pendingWriteBytes } = this.#grpc.http2
    if (pendingWriteBytes === (this.#outputMemory?.amount ?? 0)) return
    this.#outputMemory?.close()
    this.#outputMemory = pendingWriteBytes === 0 ? undefined : this.#reserve()
    this.#outputMemory?.charge(pendingWriteBytes)
  }

  #reserve(): Reservation {
    const memory = this.options.memory.reserve(this.options.ownerOf(this.#grpc.peer))
    memory.onEvict(() => this.#destroy())
    return memory
  }

  /** Reading empties the buffer of the socket, which may stay in a queue until its turn. */
  #destroy(): void {
    this.#grpc.http2.onSocketClosed()
    this.socket.destroy().read()
  }

  /** Processes a chunk, or else the input that waits, for about `sliceMs`. Charges the time, and returns whether it has finished. */
  #receive(chunk: Buffer | undefined, sliceMs: number, throttle?: UnauthenticatedThrottle): boolean {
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
      this.#destroy()
      return true
    } finally {
      const elapsedMs = this.options.nowMs() - startMs
      this.options.readBudget.spend(elapsedMs)
      throttle?.spend(elapsedMs)
    }
  }
}
