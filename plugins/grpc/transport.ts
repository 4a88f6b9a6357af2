import type { Duplex } from 'node:stream'
import type { Clock, Logger, Measurement } from '../../src/kernel/index.js'
import type { AwaitedBytes, TransportCall } from '../../src/wire/http2/index.js'

/** Speaks HTTP/2 and gRPC on accepted connections. */
export interface Transport {
  /** Connections that we ended because the client did not speak HTTP/2, stopped answering, or exceeded a limit. */
  readonly ended: number
  accept(socket: Duplex): void
  /** Takes no more calls, and ends each connection when its calls have ended, or after `timeoutMs`. */
  drain(timeoutMs: number): void
  /** Releases timers and servers after all connections have closed. */
  destroy(): void
  measurements(): Iterable<Measurement>
}

export interface TransportOptions {
  readonly clock: Clock
  readonly log: Logger
  /** Serves a call; false: there is no such method. */
  readonly serve: (path: string, call: TransportCall) => boolean
  /** Access control is on, and no call of this connection has passed it yet. */
  readonly isStranger: (peer: string) => boolean
  /** 0: never ping. */
  readonly keepAliveMs: number
  readonly keepAliveTimeoutMs: number
  readonly messageBytesMax: number
  readonly streamBufferBytes: number
  readonly awaited: AwaitedBytes
  /** Own transport: the time to begin HTTP/2 if there are no pings. grpc-js: the interval of the checks by SessionWatch. */
  readonly sessionCheckMs: number
}
