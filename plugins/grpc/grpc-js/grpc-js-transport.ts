import type { Duplex } from 'node:stream'
import { type ConnectionInjector, Server, ServerCredentials } from '@grpc/grpc-js'
import { counter, type Measurement } from '../../../src/kernel/index.js'
import type { MethodTable } from '../method-table.js'
import type { Transport, TransportOptions } from '../transport.js'
import { callInterceptor } from './call-interceptor.js'
import { getHttp2Server } from './internals.js'
import { SessionWatchdog } from './session-watchdog.js'

/** Per-connection stream limit. It is high because every command, query and append uses its own stream. */
const CONCURRENT_STREAMS_MAX = 100_000

/** A transport in which grpc-js handles HTTP/2, trailers and deadlines, while messages bypass it (see `RawCall`). */
export class GrpcJsTransport implements Transport {
  readonly #server: Server
  readonly #injector: ConnectionInjector
  readonly #sessions: SessionWatchdog

  constructor(options: TransportOptions, methods: MethodTable) {
    this.#server = new Server({
      'grpc.keepalive_time_ms': options.keepAliveMs,
      'grpc.keepalive_timeout_ms': options.keepAliveTimeoutMs,
      'grpc.keepalive_permit_without_calls': 1,
      'grpc.max_concurrent_streams': CONCURRENT_STREAMS_MAX,
      'grpc.max_receive_message_length': options.messageBytesMax,
      'grpc.max_send_message_length': -1,
      'grpc.enable_channelz': 0,
      interceptors: [callInterceptor(options)]
    })
    for (const [path, { method }] of methods.paths) {
      const type = method.kind === 'bidiStream' ? 'bidi' : method.kind
      this.#server.register(path, neverCalled, neverCalled, neverCalled, type)
    }
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure())
    this.#sessions = new SessionWatchdog(getHttp2Server(this.#server), options.sessionCheckMs)
  }

  accept(socket: Duplex): void {
    this.#injector.injectConnection(socket)
  }

  drain(timeoutMs: number): void {
    this.#sessions.stop()
    this.#injector.drain(timeoutMs)
  }

  destroy(): void {
    this.#injector.destroy()
    this.#server.forceShutdown()
  }

  *measurements(): Iterable<Measurement> {
    const description = 'Connections closed by the server'
    yield counter('grpc.server.connections.ended', description, this.#sessions.dropped, {
      reason: 'protocol'
    })
  }
}

/** grpc-js requires a handler and two codecs for each path, but the interceptor takes over every call first. */
function neverCalled(): never {
  throw new Error('The interceptor did not take over the call')
}
