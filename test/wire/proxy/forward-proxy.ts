import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type Server } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { Test } from 'tap'
import { relay } from '../../support/http-servers.js'

export const PASSWORD = 'hunter2/é'

/** An HTTP proxy that requires a password, and finds every host on this machine. No other program can resolve names that end in `.test`. */
export class ForwardProxy {
  origin = ''
  /** The method and the target of each request. */
  readonly requests: string[] = []
  /** Handles `CONNECT` requests in the proxy's stead. */
  fault: ((socket: Socket) => unknown) | undefined

  static async start(t: Test, server: Server = createServer(), scheme = 'http'): Promise<ForwardProxy> {
    const proxy = new ForwardProxy()
    server.on('request', (incoming, outgoing) => {
      if (!proxy.#admits(incoming)) return outgoing.writeHead(407).end()
      const { port, pathname, search } = new URL(incoming.url!)
      const { method, headers } = incoming
      const forwarded = request(
        { host: '127.0.0.1', port, path: pathname + search, method, headers },
        response => relay(response, outgoing)
      )
      return incoming.pipe(forwarded).on('error', () => outgoing.writeHead(502).end())
    })
    server.on('connect', (incoming, socket: Socket) => {
      t.teardown(() => socket.destroy())
      socket.on('error', () => {})
      if (!proxy.#admits(incoming)) return socket.end('HTTP/1.1 407 Who are you?\r\n\r\n')
      if (proxy.fault !== undefined) return proxy.fault(socket)
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      return pipeline(socket, connect(Number(incoming.url!.split(':').at(-1)), '127.0.0.1'), socket, () => {})
    })
    t.teardown(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    proxy.origin = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`
    return proxy
  }

  /** The proxy's URL, with credentials. */
  url(password = PASSWORD): string {
    return this.origin.replace('//', `//ann:${encodeURIComponent(password)}@`)
  }

  #admits({ method, url, headers }: IncomingMessage): boolean {
    this.requests.push(`${method} ${url}`)
    return headers['proxy-authorization'] === `Basic ${Buffer.from(`ann:${PASSWORD}`).toString('base64')}`
  }
}
