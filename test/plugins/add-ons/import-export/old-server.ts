import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status
} from '@grpc/grpc-js'
import type { Test } from 'tap'
import { rpcs } from '../../../../src/client/entry.js'
import type { ServerProcess } from '../../../support/server-process.js'

interface OldServerOptions {
  /** Returns the context of the backend that is served under a name. */
  readonly contextOf?: (name: string) => string
  /** Other rpcs that fail with a generic error, instead of being unknown. */
  readonly failing?: readonly { readonly path: string }[]
  /** How many requests for the last token fail in each context, before the others succeed. */
  readonly hiccups?: number
}

const unchanged = (bytes: Buffer) => bytes

/** Starts a proxy that has only the platform service and the aggregate API of `backend`, as an older server does. Returns its address. */
export async function startOldServer(
  t: Test,
  backend: ServerProcess,
  options: OldServerOptions
): Promise<string> {
  const { contextOf = name => name, failing = [], hiccups = 0 } = options
  const requests = new Map<string, number>()
  const server = new Server()
  const upstream = new Client(backend.address, credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 })
  const serve = (path: string, handler: (call: ServerDuplexStream<Buffer, Buffer>) => void) =>
    server.register(path, handler, unchanged, unchanged, 'bidi')
  const { GetPlatformServer, OpenStream } = rpcs.PlatformService
  for (const { path } of [GetPlatformServer, OpenStream, ...Object.values(rpcs.EventStore)])
    serve(path, call => {
      const name = String(call.metadata.get('axoniq-context')[0])
      if (path === rpcs.EventStore.GetLastToken.path) {
        requests.set(name, (requests.get(name) ?? 0) + 1)
        if (requests.get(name)! <= hiccups)
          return void call.emit('error', { code: status.UNAVAILABLE, details: 'Try again' })
      }
      const metadata = new Metadata()
      metadata.set('axoniq-context', contextOf(name))
      const forwarded = upstream.makeBidiStreamRequest(path, unchanged, unchanged, metadata)
      call
        .on('data', bytes => forwarded.write(bytes))
        .on('end', () => forwarded.end())
        .on('cancelled', () => forwarded.cancel())
      forwarded
        // An empty response names no other node, so the client stays with the proxy.
        .on('data', bytes => call.write(path === GetPlatformServer.path ? Buffer.alloc(0) : bytes))
        .on('error', error => call.emit('error', error))
        .on('end', () => call.end())
    })
  const generic = new Metadata()
  generic.set('axoniq-errorcode', 'AXONIQ-0001')
  for (const { path } of failing)
    serve(path, call => call.emit('error', { code: status.UNKNOWN, details: 'Failed', metadata: generic }))
  t.teardown(() => {
    server.forceShutdown()
    upstream.close()
  })
  return new Promise((resolve, reject) =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
      error ? reject(error) : resolve(`127.0.0.1:${port}`)
    )
  )
}
