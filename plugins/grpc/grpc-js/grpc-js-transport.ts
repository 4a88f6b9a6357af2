import type { ServerHttp2Session } from 'node:http2'
import type { Duplex } from 'node:stream'
import {
  type ConnectionInjector,
  Server,
  ServerCredentials,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor
} from '@grpc/grpc-js'
import { counter, type Measurement } from '../../../src/kernel/index.js'
import type { MethodTable } from '../method-table.js'
import type { Transport, TransportOptions } from '../transport.js'
import { GrpcJsCall, STREAM_WINDOW_BYTES } from './grpc-js-call.js'
import { getHttp2Server, takeOverStream } from './internals.js'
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

type Listener = Parameters<ServerInterceptingCallInterface['start']>[0]

/** Creates an interceptor that takes over every call before grpc-js invokes its handler. */
function callInterceptor(options: TransportOptions): ServerInterceptor {
  return ({ path }, call) => {
    const intercepted = new ServerInterceptingCall(call)
    intercepted.start = () => call.start(takeoverListener(call, path, options))
    return intercepted
  }
}

/** Receives headers and cancellation from grpc-js. Messages and the half-close are read directly from the stream. */
function takeoverListener(
  call: ServerInterceptingCallInterface,
  path: string,
  options: TransportOptions
): Listener {
  let taken: GrpcJsCall | undefined
  return {
    onReceiveMetadata(metadata) {
      const raw = takeOverStream(call)
      enlargeWindows(raw.stream.session as ServerHttp2Session | undefined)
      taken = new GrpcJsCall(raw, metadata, options)
      options.serve(path, taken)
    },
    onReceiveMessage() {},
    onReceiveHalfClose() {},
    onCancel: () => taken?.onTransportClosed()
  }
}

const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024

const enlarged = new WeakSet<ServerHttp2Session>()

/** Enlarges the flow-control windows of a connection on its first call. */
function enlargeWindows(session: ServerHttp2Session | undefined): void {
  if (session === undefined || enlarged.has(session) || session.destroyed) return
  enlarged.add(session)
  session.settings({ initialWindowSize: STREAM_WINDOW_BYTES })
  session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
}
