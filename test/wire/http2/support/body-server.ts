import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import { AdmissionControl } from '../../../../src/kernel/index.js'
import {
  BufferPool,
  type ConnectionOptions,
  DEFAULT_LIMITS,
  Http2Connection,
  Http2Counters,
  type Http2Limits,
  type Http2Stream,
  type RequestHandler
} from '../../../../src/wire/http2/index.js'
import { testOwner } from '../../../support/admission.js'

export function connectionOptions(limits: Partial<Http2Limits> = {}): ConnectionOptions {
  return {
    limits: { ...DEFAULT_LIMITS, ...limits },
    counters: new Http2Counters(),
    buffers: new BufferPool(),
    memory: new AdmissionControl().memory,
    owner: testOwner(),
    nowMs: () => performance.now(),
    keepAliveMs: 0,
    keepAliveTimeoutMs: 0,
    prefaceTimeoutMs: 10_000
  }
}

/** `:status` 200, from the static table. */
const ok = Buffer.of(0x88)
const body = Buffer.from('an answer with a body')
const nothing = Buffer.alloc(0)

/** Responds to every complete request with a body. */
export const bodyHandler: RequestHandler = {
  onRequest(stream: Http2Stream) {
    stream.listener = {
      onData: () => {},
      onEnd() {
        stream.respond(ok)
        stream.write(nothing, body)
        stream.end()
      },
      onAbort: () => false,
      onDrain: () => {}
    }
  }
}

/** Serves the HTTP/2 core on plain sockets, without gRPC. Returns the port. */
export async function serveBodies(t: Test, options: ConnectionOptions): Promise<number> {
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, socket => {
    sockets.add(socket)
    const connection: Http2Connection = new Http2Connection(
      {
        schedule: () => setImmediate(() => connection.flush()),
        write: bytes => socket.write(bytes, () => connection.onWriteComplete()),
        end: () => socket.end()
      },
      bodyHandler,
      options
    )
    socket.on('data', (chunk: Buffer) => connection.receive(chunk))
    socket.on('error', () => {})
    socket.on('close', () => {
      sockets.delete(socket)
      connection.onSocketClosed()
    })
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return (server.address() as AddressInfo).port
}
