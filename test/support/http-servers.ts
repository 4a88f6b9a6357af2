import { once } from 'node:events'
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  request,
  type ServerResponse
} from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import type { Test } from 'tap'

/** Starts an HTTP server for the duration of the test, and resolves with its URL. */
export async function listen(t: Test, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Starts a reverse proxy that serves `origin()` under a path prefix, and nothing outside it. Resolves with its URL, including the prefix. */
export async function prefixingProxy(t: Test, prefix: string, origin: () => string): Promise<string> {
  const url = await listen(t, (incoming, outgoing) => {
    const { method, headers, url = '' } = incoming
    const path = url.startsWith(`${prefix}/`) ? url.slice(prefix.length) : '/nowhere'
    const forwarded = request(origin() + path, { method, headers }, response => relay(response, outgoing))
    incoming.pipe(forwarded).on('error', () => outgoing.destroy())
  })
  return url + prefix
}

/** Passes a response on to the client of a proxy. `pipeline` would throw if that client has already gone. */
export function relay(response: IncomingMessage, outgoing: ServerResponse): void {
  if (outgoing.destroyed) response.destroy()
  else pipeline(response, outgoing.writeHead(response.statusCode!, response.headers), () => {})
}
