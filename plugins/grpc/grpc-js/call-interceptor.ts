import type { ServerHttp2Session } from 'node:http2'
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor
} from '@grpc/grpc-js'
import type { TransportOptions } from '../transport.js'
import { GrpcJsCall } from './grpc-js-call.js'
import { takeOverStream } from './internals.js'

type Listener = Parameters<ServerInterceptingCallInterface['start']>[0]

/** Creates an interceptor that takes over every call before grpc-js invokes its handler. */
export function callInterceptor(options: TransportOptions): ServerInterceptor {
  return ({ path }, call) => new InterceptedCall(call, path, options)
}

class InterceptedCall extends ServerInterceptingCall {
  readonly #call: ServerInterceptingCallInterface
  readonly #path: string
  readonly #options: TransportOptions

  constructor(call: ServerInterceptingCallInterface, path: string, options: TransportOptions) {
    super(call)
    this.#call = call
    this.#path = path
    this.#options = options
  }

  override start(_handler: Listener): void {
    this.#call.start(new TakeoverListener(this.#call, this.#path, this.#options))
  }
}

/** Receives headers and cancellation from grpc-js. Messages and the half-close are read directly from the stream. */
class TakeoverListener implements Listener {
  #taken: GrpcJsCall | undefined

  constructor(
    private readonly call: ServerInterceptingCallInterface,
    private readonly path: string,
    private readonly options: TransportOptions
  ) {}

  onReceiveMetadata(metadata: Metadata): void {
    const call = takeOverStream(this.call)
    enlargeWindows(call.stream.session as ServerHttp2Session | undefined)
    this.#taken = new GrpcJsCall(call, metadata, this.options)
    this.options.serve(this.path, this.#taken)
  }

  onReceiveMessage(): void {}

  onReceiveHalfClose(): void {}

  onCancel(): void {
    this.#taken?.onTransportClosed()
  }
}

/** With the HTTP/2 default of 64 KiB, a 2 ms round trip would cap a stream at 32 MB/s. */
const STREAM_WINDOW_BYTES = 512 * 1024
const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024

const enlarged = new WeakSet<ServerHttp2Session>()

/** Enlarges the flow-control windows of a connection on its first call. */
function enlargeWindows(session: ServerHttp2Session | undefined): void {
  if (session === undefined || enlarged.has(session) || session.destroyed) return
  enlarged.add(session)
  session.settings({ initialWindowSize: STREAM_WINDOW_BYTES })
  session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
}
