import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import type { Test } from 'tap'

/**
 * * `cut` drops the connection once the request has taken effect, in the middle of the response.
 * * `corrupt` flips a bit of an upload, or else of the response.
 * * `delay` holds the request for a moment, and `hang` for ever.
 * * `trickle` sends the response a byte at a time.
 * * An object is the response, and the server never sees the request.
 */
export type Fault =
  'cut' | 'corrupt' | 'delay' | 'hang' | 'trickle' | { readonly status: number; readonly body: string }

export function s3Error(status: number, code: string, message = code): Fault {
  return { status, body: `<Error><Code>${code}</Code><Message>${message}</Message></Error>` }
}

const DELAY_MS = 20

/** An unreliable network in front of an S3 server. */
export class FaultProxy {
  port = 0
  /** The method and the path of each request. */
  requests: string[] = []
  fault: (request: string) => Fault | undefined = () => undefined

  static async start(t: Test, targetPort: number, server: Server = createServer()): Promise<FaultProxy> {
    const proxy = new FaultProxy()
    server.on('request', (incoming, outgoing) =>
      proxy.#forward(targetPort, incoming, outgoing).catch(() => outgoing.destroy())
    )
    t.teardown(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    proxy.port = (server.address() as AddressInfo).port
    return proxy
  }

  /** Gives these faults to the next requests, one each, and forgets the earlier requests. */
  inject(...faults: Fault[]): void {
    this.requests = []
    this.fault = () => faults.shift()
  }

  async #forward(port: number, incoming: IncomingMessage, outgoing: ServerResponse): Promise<unknown> {
    const { method, url: path, headers } = incoming
    const upload = await buffer(incoming)
    this.requests.push(`${method} ${path}`)
    const fault = this.fault(`${method} ${path}`)
    if (fault === 'hang') return
    if (typeof fault === 'object') return outgoing.writeHead(fault.status).end(fault.body)
    if (fault === 'delay') await setTimeout(DELAY_MS)
    if (fault === 'corrupt') flipBit(upload)
    const forwarded = request({ host: '127.0.0.1', port, method, path, headers }).end(upload)
    const [response] = (await once(forwarded, 'response')) as [IncomingMessage]
    const body = await buffer(response)
    if (fault === 'corrupt' && upload.length === 0) flipBit(body)
    if (fault === 'cut' && body.length === 0) return outgoing.destroy()
    outgoing.writeHead(response.statusCode!, response.headers)
    if (fault === 'cut') return outgoing.write(body.subarray(0, body.length >> 1), () => outgoing.destroy())
    if (fault !== 'trickle') return outgoing.end(body)
    for (let at = 0; at < body.length && !outgoing.destroyed; at++) {
      outgoing.write(body.subarray(at, at + 1))
      await setTimeout(DELAY_MS)
    }
    return outgoing.end()
  }
}

function flipBit(bytes: Buffer): void {
  if (bytes.length > 0) bytes[bytes.length >> 1]! ^= 1
}
