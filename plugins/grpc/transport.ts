import type { Duplex } from 'node:stream'
import type { Clock, Logger, Measurement, Owner, Scheduler, SharedResource } from '../../src/kernel/index.js'
import type { TransportCall } from '../../src/wire/grpc/index.js'

/** An HTTP/2 and gRPC implementation that serves accepted connections. */
export interface Transport {
  accept(socket: Duplex): void
  /** Stops accepting calls, and closes each connection once its calls have completed or after `timeoutMs`. */
  drain(timeoutMs: number): void
  /** Releases timers and servers after all connections have closed. */
  destroy(): void
  measurements(): Iterable<Measurement>
}

export interface TransportOptions {
  readonly clock: Clock
  /** Must run on `clock`. */
  readonly scheduler: Scheduler
  readonly log: Logger
  /** Dispatches a call. Returns false if the method does not exist. */
  readonly serve: (path: string, call: TransportCall) => boolean
  /** Returns true if access control is enabled and no call on this connection has been authorized yet. */
  readonly isUnauthenticated: (peer: string) => boolean
  /** Returns who is charged for the buffers of this connection. */
  readonly ownerOf: (peer: string) => Owner
  /** Idle time before a keepalive ping. 0 disables keepalive. */
  readonly keepAliveMs: number
  readonly keepAliveTimeoutMs: number
  readonly messageBytesMax: number
  readonly streamBufferBytes: number
  readonly memory: SharedResource
  /** For the built-in transport, the preface timeout when keepalive is disabled. For grpc-js, the `SessionWatchdog` interval. */
  readonly sessionCheckMs: number
}
