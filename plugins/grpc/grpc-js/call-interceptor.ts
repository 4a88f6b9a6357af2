import type { ServerHttp2Session } from 'node:http2'
import {
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor
} from '@grpc/grpc-js'
import type { TransportOptions } from '../transport.js'
import { GrpcJsCall, STREAM_WINDOW_BYTES } from './grpc-js-call.js'
import { takeOverStream } from './internals.js'

type Listener = Parameters<ServerInterceptingCallInterface['start']>[0]

/** Creates an interceptor that takes over every call before grpc-js invokes its handler. */
export function callInterceptor(options: TransportOptions): ServerInterceptor {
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
