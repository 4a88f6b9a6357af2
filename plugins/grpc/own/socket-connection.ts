import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Logger } from '../../../src/kernel/index.js'
import { type ByteSink, GrpcConnection, type GrpcOptions } from '../../../src/wire/http2/index.js'
import type { Turn } from './turn.js'

export interface SocketOptions extends GrpcOptions {
  readonly log: Logger
  readonly turn: Turn
}

/** How long a client may take to close a connection that we have ended. */
const CLOSING_MS = 1000

/** Connects a GrpcConnection to its socket, with or without TLS. */
export class SocketConnection implements ByteSink {
  readonly #grpc: GrpcConnection
  readonly #sent = () => this.#grpc.http2.sent()
  #endedMs: number | undefined

  constructor(
    private readonly socket: Duplex,
    private readonly options: SocketOptions
  ) {
    const { remoteAddress, remotePort } = socket as Partial<Socket>
    this.#grpc = new GrpcConnection(this, `${remoteAddress}:${remotePort}`, options)
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('error', () => {})
    socket.on('close', () => this.#grpc.http2.lost())
  }

  schedule(): void {
    this.options.turn.add(this)
  }

  /** Sends what was collected in this turn of the event loop. */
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
    if (!this.#grpc.http2.isOver) return
    this.#endedMs ??= nowMs
    if (nowMs - this.#endedMs > CLOSING_MS) this.socket.destroy()
  }

  #receive(chunk: Buffer): void {
    try {
      this.#grpc.http2.receive(chunk)
    } catch (error) {
      // A bug in our code ends only this connection.
      this.options.log.error(
        { err: error },
        'Unexpected error while reading from a client, its connection is closed'
      )
      this.socket.destroy()
    }
  }
}
