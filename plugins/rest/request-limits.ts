import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../../src/kernel/index.js'
import { MemoryQuota } from '../../src/wire/grpc/index.js'
import type { CallRights } from '../../src/wire/index.js'
import type { IncomingRequest } from './incoming-request.js'
import { LimitMeters } from './meters/limit-meters.js'

/** Maximum body size for unauthenticated callers. It is enough for the login form. */
const ANONYMOUS_BODY_BYTES_MAX = 16 * 1024
/** Memory budget shared by all bodies that authenticated callers are currently sending. */
const BODIES_BYTES_MAX = 64 * 1024 * 1024
/** Maximum number of outstanding requests on one connection. */
const PIPELINED_MAX = 64
/** Throttling starts above this many responses per second. Only errors and responses from routes that need no credentials are counted. */
const UNTHROTTLED_PER_SECOND = 200
const DELAY_MS = 100
const LINGER_MS = 10_000

/** Bounds the resources that requests can consume on one port, regardless of their route. Used only with access control. */
export class RequestLimits {
  readonly #bodies = new MemoryQuota(BODIES_BYTES_MAX)
  readonly #throttled = new WeakSet<Socket>()
  #second = 0
  #responses = 0

  constructor(
    private readonly clock: Clock,
    private readonly meters = new LimitMeters()
  ) {}

  /** Closes connections that pipeline too many requests. */
  limitPipelining(server: Server): void {
    const outstanding = new WeakMap<Socket, number>()
    server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
      const count = (outstanding.get(socket) ?? 0) + 1
      outstanding.set(socket, count)
      response.once('close', () => outstanding.set(socket, outstanding.get(socket)! - 1))
      if (count <= PIPELINED_MAX) return
      this.meters.limited.pipelining++
      socket.destroy()
    })
  }

  /** Calls `proceed`. If the connection is throttled, the call is delayed, so that a client in a tight loop cannot starve other clients. */
  throttle(socket: Socket, proceed: () => void): void {
    if (this.#throttled.delete(socket)) {
      this.meters.limited.flood++
      this.clock.after(DELAY_MS, () => socket.destroyed || proceed())
    } else proceed()
  }

  /** Counts errors and responses from routes that need no credentials. Above the limit, the connection's next request is throttled. */
  recordResponse({ route, socket }: IncomingRequest, status: number): void {
    const second = Math.floor(this.clock.monotonicMs() / 1000)
    if (second !== this.#second) this.#responses = 0
    this.#second = second
    const needsNoPermission = status >= 400 || route?.operation === 'OPEN'
    if (needsNoPermission && ++this.#responses > UNTHROTTLED_PER_SECOND) this.#throttled.add(socket)
  }

  /** Counts the bytes of a body as they arrive, and rejects the request with 413 or 429 once they exceed the caller's budget. */
  limitBody(request: IncomingMessage, rights: CallRights): void {
    const { headers, socket } = request
    const hasBody = 'transfer-encoding' in headers || Number(headers['content-length']) > 0
    if (!hasBody || socket.destroyed) return
    const { clock, meters } = this
    const bodies = this.#bodies
    const caller = rights.isIdentified ? rights.identity.id : undefined
    let bytes = 0
    const count = ({ length }: Buffer | string) => {
      if (
        caller === undefined ? bytes + length <= ANONYMOUS_BODY_BYTES_MAX : bodies.tryAcquire(caller, length)
      ) {
        bytes += length
        meters.bodyBytes = bodies.usedBytes
        return
      }
      request.removeAllListeners('data').removeAllListeners('end')
      release()
      meters.limited[caller === undefined ? 'strangerBody' : 'bodies']++
      if (caller === undefined)
        reject(
          socket,
          clock,
          '413 Content Too Large',
          `Without a login, the body is limited to ${ANONYMOUS_BODY_BYTES_MAX} bytes`
        )
      else
        reject(
          socket,
          clock,
          '429 Too Many Requests',
          'The server is receiving too many request bodies at once. Try again later'
        )
    }
    const release = () => {
      socket.off('close', release)
      if (caller !== undefined) bodies.release(caller, bytes)
      meters.bodyBytes = bodies.usedBytes
      bytes = 0
    }
    request.on('data', count).once('end', release)
    // Once the response has been sent, Node no longer notifies the request when its connection closes.
    socket.setMaxListeners(0).once('close', release)
  }
}

/**
 * Sends an error response, and discards the rest of the request without parsing it. The connection is not closed immediately, because a
 * client that is still sending could then lose the response (RFC 9112 §9.6).
 */
function reject(socket: Socket, clock: Clock, status: string, text: string): void {
  socket.removeAllListeners('data').on('data', () => {})
  socket.write(
    `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${text.length}\r\n\r\n${text}`
  )
  const timer = clock.after(LINGER_MS, () => socket.destroy())
  socket.once('close', () => timer.cancel())
}
