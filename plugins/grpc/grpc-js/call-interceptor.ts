import type { ServerHttp2Session } from 'node:http2'
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor
} from '@grpc/grpc-js'
import type { TransportOptions } from '../transport.js'
import { borrow } from './borrowed-call.js'
import { widenWindows } from './flow-window.js'
import { GrpcJsCall } from './grpc-js-call.js'

type Listener = Parameters<ServerInterceptingCallInterface['start']>[0]

/** Creates an interceptor that takes over every call before grpc-js invokes its handler. */
export function callInterceptor(options: TransportOptions): ServerInterceptor {
  return ({ path }, call) => new TakenCall(call, path, options)
}

class TakenCall extends ServerInterceptingCall {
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
    this.#call.start(new Taker(this.#call, this.#path, this.#options))
  }
}

/** Receives headers and cancellation from grpc-js. Messages and the half-close are read directly from the stream. */
class Taker implements Listener {
  #taken: GrpcJsCall | undefined

  constructor(
    private readonly call: ServerInterceptingCallInterface,
    private readonly path: string,
    private readonly options: TransportOptions
  ) {}

  onReceiveMetadata(metadata: Metadata): void {
    const call = borrow(this.call)
    widenWindows(call.stream.session as ServerHttp2Session | undefined)
    this.#taken = new GrpcJsCall(call, metadata, this.options)
    this.options.serve(this.path, this.#taken)
  }

  onReceiveMessage(): void {}

  onReceiveHalfClose(): void {}

  onCancel(): void {
    this.#taken?.onTransportGone()
  }
}
