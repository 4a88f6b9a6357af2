import type { ServerHttp2Session } from 'node:http2'
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor
} from '@grpc/grpc-js'
import type { TransportOptions } from '../transport.js'
import { enlargeWindows } from './flow-window.js'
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
