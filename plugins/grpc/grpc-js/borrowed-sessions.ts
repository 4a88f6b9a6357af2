import assert from 'node:assert'
import type { Http2Server } from 'node:http2'
import type { Server } from '@grpc/grpc-js'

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
