import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { type Clock, type Logger, type Owner, type Reservation, TURN_MS } from '../../../src/kernel/index.js'
import { type ByteSink, GrpcConnection, type GrpcOptions } from '../../../src/wire/http2/index.js'
import { InputCharge } from '../../../src/wire/index.js'
import type { BulkThrottle } from './bulk-throttle.js'
import type { FlushScheduler } from './flush-scheduler.js'
import type { UnauthenticatedThrottle } from './unauthenticated-throttle.js'

export interface SocketConnectionOptions extends GrpcOptions {
  readonly log: Logger
  readonly flushScheduler: FlushScheduler
  readonly throttle: UnauthenticatedThrottle
  /** Counts the connections that wait in the scheduler. */
  readonly queued: { connections: number }
  readonly bulkThrottle: BulkThrottle
  readonly clock: Clock
  readonly ownerOf: (peer: string) => Owner
  readonly isUnauthenticated: (peer: string) => boolean
}

/** How long a client has to close its side after the server has ended the connection. */
const CLOSING_MS = 1000
/** Unauthenticated input is processed in slices of this size. The first slice is never throttled, so that a client can authenticate. */
const SLICE_BYTES = 2048
/**
 * Input is bulk once this much of it arrives between two flushes. More is then waiting, and unless the socket is paused, Node.js reads up to
 * 2 MiB at once. It is a little less than a full TLS record, whose exact size depends on the client.
 */
const BULK_BYTES = 15 * 1024
/** The time slice for bulk input while another context is making small calls. */
const CONTENDED_SLICE_MS = 0.25

/** Binds a `GrpcConnection` to its TCP or TLS socket. */
export class SocketConnection implements ByteSink {
  readonly #grpc: GrpcConnection
  readonly #sent = () => this.#grpc.http2.onWriteComplete()
  readonly #input: InputCharge
  #isWaitingForTurn = false
  /** The charge for output that the socket had not accepted at the last tick. */
  #outputMemory: Reservation | undefined
  #endedMs: number | undefined
  #unauthenticatedBytes = 0
  /** The input since the last flush. A chunk alone says little, because under TLS the client chooses its size. */
  readonly #burst = { round: 0, bytes: 0 }
  /** Processes the input that `#putBack` has returned to the socket. `read` delivers it at once, within the current turn. */
  readonly #resumeReading = () => {
    this.#input.hold(0)
    this.socket.resume().read()
  }

  constructor(
    private readonly socket: Duplex,
    private readonly options: SocketConnectionOptions
  ) {
    const { remoteAddress, remotePort } = socket as Partial<Socket>
    this.#grpc = new GrpcConnection(this, `${remoteAddress}:${remotePort}`, options)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    this.#input = new InputCharge(socket, () => this.#reserve())
    socket.on('error', () => {})
    socket.on('close', () => {
      if (options.throttle.waiting.delete(this.#resumeReading)) this.#input.hold(0)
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
    if (this.#isWaitingForTurn) this.#grpc.http2.onReadDelayed()
    this.#grpc.tick(nowMs)
    this.#chargeOutput()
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
    const { scheduler, bulkThrottle, nowMs } = this.options
    const { http2 } = this.#grpc
    const { lastStreamId } = http2
    const isBulk = this.#addToBurst(chunk) >= BULK_BYTES
    const startMs = nowMs()
    const allowanceMs = scheduler.inputAllowanceMs(startMs)
    if (allowanceMs === 0 || (isBulk && bulkThrottle.isContended(this.#context, startMs)))
      http2.enqueue(chunk)
    else if (this.#receive(chunk, allowanceMs) && !(isBulk && allowanceMs <= TURN_MS)) {
      if (isBulk || http2.lastStreamId === lastStreamId) return
      const endMs = nowMs()
      bulkThrottle.recordSmallCall(this.#context, endMs, endMs - startMs)
      return
    }
    this.socket.pause()
    this.#input.hold(chunk.buffer.byteLength)
    this.#isWaitingForTurn = true
    this.#awaitTurn(isBulk)
  }

  #addToBurst(chunk: Buffer): number {
    const burst = this.#burst
    const { rounds } = this.options.flushScheduler
    burst.bytes = (burst.round === rounds ? burst.bytes : 0) + chunk.length
    burst.round = rounds
    return burst.bytes
  }

  #awaitTurn(isBulk: boolean): void {
    const { bulkThrottle, scheduler, clock, nowMs } = this.options
    if (!isBulk || !bulkThrottle.isContended(this.#context, nowMs())) {
      this.#queueTurn(() => this.#takeTurn(isBulk, TURN_MS))
      return
    }
    const turn = () => this.#takeTurn(isBulk, CONTENDED_SLICE_MS)
    const queue = () => (scheduler.isSpent ? this.#queueTurn(turn) : turn())
    clock.defer(() => {
      const pauseMs = bulkThrottle.reservePause(this.#context, nowMs())
      if (pauseMs > 0) clock.after(pauseMs, queue)
      else queue()
    })
  }

  #takeTurn(isBulk: boolean, sliceMs: number): void {
    if (this.#receive(undefined, sliceMs)) {
      this.#isWaitingForTurn = false
      this.#input.hold(0)
      this.socket.resume()
    } else this.#awaitTurn(isBulk)
  }

  /** The context of the connection's latest call. */
  get #context(): string {
    return this.options.ownerOf(this.#grpc.peer).context
  }

  #queueTurn(turn: () => void): void {
    const { scheduler, queued, ownerOf } = this.options
    queued.connections++
    scheduler.enqueue(ownerOf(this.#grpc.peer), () => {
      queued.connections--
      turn()
    })
  }

  #readUnauthenticated(chunk: Buffer): void {
    const { scheduler, throttle, isUnauthenticated, nowMs } = this.options
    let rest = chunk
    while (rest.length > 0 && isUnauthenticated(this.#grpc.peer)) {
      const isThrottled = throttle.isExhausted && this.#unauthenticatedBytes >= SLICE_BYTES
      if (isThrottled || scheduler.inputAllowanceMs(nowMs()) === 0) {
        this.#putBack(rest)
        if (isThrottled) throttle.waiting.add(this.#resumeReading)
        else this.#queueTurn(this.#resumeReading)
        return
      }
      const slice = rest.subarray(0, SLICE_BYTES)
      rest = rest.subarray(slice.length)
      this.#unauthenticatedBytes += slice.length
      this.#receive(slice, Number.POSITIVE_INFINITY, throttle)
    }
    if (rest.length > 0) this.#readAuthenticated(rest)
  }

  #putBack(rest: Buffer): void {
    this.socket.pause().unshift(rest)
    this.#input.hold(rest.buffer.byteLength - rest.length)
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

  #destroy(): void {
    this.#grpc.http2.onSocketClosed()
    this.socket.destroy()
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
      const endMs = this.options.nowMs()
      this.options.scheduler.recordInput(startMs, endMs)
      throttle?.spend(endMs - startMs)
    }
  }
}
