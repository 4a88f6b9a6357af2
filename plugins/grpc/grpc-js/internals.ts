import assert from 'node:assert'
import type { Http2Server, ServerHttp2Stream } from 'node:http2'
import type { Server, ServerInterceptingCallInterface } from '@grpc/grpc-js'

/**
 * A grpc-js call with its underlying HTTP/2 stream exposed. grpc-js creates a promise and pauses the stream for every message that it
 * delivers. Using the stream directly is several times cheaper (see docs/adr/0003). grpc-js still handles headers, trailers, deadlines and
 * cancellation. `stream` is private to grpc-js, so `takeOverStream` checks that it exists, and package.json pins the minor version.
 */
export interface RawCall extends ServerInterceptingCallInterface {
  readonly stream: ServerHttp2Stream
  readonly incomingEncoding: string
}

/** Detaches grpc-js from the call's HTTP/2 stream, so that messages can be read from it directly. */
export function takeOverStream(call: ServerInterceptingCallInterface): RawCall {
  const raw = call as RawCall
  assert(
    typeof raw.stream?.respond === 'function' && typeof raw.incomingEncoding === 'string',
    'cannot access the HTTP/2 stream in this version of @grpc/grpc-js; version 1.14 is required'
  )
  raw.stream.removeAllListeners('data')
  raw.stream.removeAllListeners('end')
  return raw
}

/** Returns the HTTP/2 server inside grpc-js, which owns the sessions. This field is also private to grpc-js. */
export function getHttp2Server(server: Server): Http2Server {
  const { http2Servers } = server as unknown as { http2Servers?: ReadonlyMap<Http2Server, unknown> }
  const [http2Server] = http2Servers?.keys() ?? []
  assert(
    typeof http2Server?.on === 'function',
    'cannot access the HTTP/2 server in this version of @grpc/grpc-js; version 1.14 is required'
  )
  return http2Server
}
