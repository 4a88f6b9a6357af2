import type { Duplex } from 'node:stream'
import { counter, diagnostic, gauge, type Measurement, type Timer } from '../../../src/kernel/index.js'
import { BufferPool, DEFAULT_LIMITS, type GrpcCall, Http2Counters } from '../../../src/wire/http2/index.js'
import { GrpcStatus } from '../../../src/wire/index.js'
import type { Transport, TransportOptions } from '../transport.js'
import { BulkThrottle } from './bulk-throttle.js'
import { FlushScheduler } from './flush-scheduler.js'
import { SocketConnection, type SocketConnectionOptions } from './socket-connection.js'
import { UnauthenticatedThrottle } from './unauthenticated-throttle.js'

/** Interval at which deadlines and keepalive are checked. */
const TICK_MS = 100

/** The built-in transport, which serves sockets with the HTTP/2 and gRPC implementation in src/wire/http2. */
export class BuiltInTransport implements Transport {
  readonly #connections = new Set<SocketConnection>()
  readonly #counters = new Http2Counters()
  readonly #options: SocketConnectionOptions
  #ticks: Timer | undefined

  constructor(private readonly options: TransportOptions) {
    const { clock, keepAliveMs, keepAliveTimeoutMs, sessionCheckMs, streamBufferBytes } = options
    const flushScheduler = new FlushScheduler()
    this.#options = {
      ...options,
      limits: { ...DEFAULT_LIMITS, streamBufferBytes },
      counters: this.#counters,
      buffers: new BufferPool(),
      flushScheduler,
      beforeMessage: () => flushScheduler.countMessage(),
      throttle: new UnauthenticatedThrottle(),
      queued: { connections: 0 },
      bulkThrottle: new BulkThrottle(),
      nowMs: () => clock.monotonicMs(),
      // A client that never sends a preface gets the same timeout as a client that stops responding to keepalive pings.
      prefaceTimeoutMs: keepAliveMs === 0 ? sessionCheckMs : keepAliveMs + keepAliveTimeoutMs,
      onCall: (call, path) => this.#serve(call, path)
    }
  }

  accept(socket: Duplex): void {
    const connection = new SocketConnection(socket, this.#options)
    this.#connections.add(connection)
    this.#ticks ??= this.options.clock.every(TICK_MS, () => this.#tick())
    socket.once('close', () => {
      this.#connections.delete(connection)
      if (this.#connections.size === 0) this.#stopTicks()
    })
  }

  drain(): void {
    for (const connection of this.#connections) connection.drain()
  }

  destroy(): void {
    this.#stopTicks()
  }

  *measurements(): Iterable<Measurement> {
    const { ended, refused } = this.#counters
    for (const [reason, count] of Object.entries(ended))
      yield counter('grpc.server.connections.ended', 'Connections closed by the server', count, { reason })
    for (const [reason, count] of Object.entries(refused))
      yield counter('grpc.server.calls.refused', 'Calls rejected before they started', count, {
        reason
      })
    yield diagnostic(
      gauge(
        'grpc.server.connections.slowed',
        'Unauthenticated connections that are currently throttled',
        this.#options.throttle.waiting.size
      )
    )
    yield diagnostic(
      gauge(
        'grpc.server.connections.waiting',
        'Connections whose input is waiting for its turn on the main thread',
        this.#options.queued.connections
      )
    )
  }

  #serve(call: GrpcCall, path: string): void {
    if (!this.options.serve(path, call))
      call.finish(
        GrpcStatus.UNIMPLEMENTED,
        `Unknown method ${path}. If it belongs to an add-on or another plugin, add that to myelin.plugins`
      )
  }

  #tick(): void {
    const nowMs = this.options.clock.monotonicMs()
    for (const connection of this.#connections) connection.tick(nowMs)
    this.#options.throttle.tick()
  }

  #stopTicks(): void {
    this.#ticks?.cancel()
    this.#ticks = undefined
  }
}
