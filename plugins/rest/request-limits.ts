import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../../src/kernel/index.js'
import { NO_RIGHTS } from '../../src/wire/index.js'
import type { IncomingRequest } from './incoming-request.js'
import type { LimitMeters } from './meters/limit-meters.js'

/** Maximum body size for unauthenticated callers. It is enough for the login form. */
const ANONYMOUS_BODY_BYTES_MAX = 16 * 1024
/** Maximum number of outstanding requests on one connection. */
const PIPELINED_MAX = 64
/** Throttling starts above this many responses per second. Only errors and responses from routes that need no credentials are counted. */
const UNTHROTTLED_PER_SECOND = 200
const DELAY_MS = 100
const LINGER_MS = 10_000

/** Bounds the resources that requests can consume on one port, regardless of their route. */
export class RequestLimits {
  readonly #throttled = new WeakSet<Socket>()
  #second = 0
  #responses = 0

  constructor(
    private readonly clock: Clock,
    private readonly meters: LimitMeters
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

  /** Charges a body as it arrives. Rejects the request with 429 if it does not fit, or with 413 if it is too long for an unauthenticated caller. */
  limitBody(raw: IncomingMessage, { rights, memory }: IncomingRequest): void {
    const { headers, socket } = raw
    const hasBody = 'transfer-encoding' in headers || Number(headers['content-length']) > 0
    if (!hasBody || socket.destroyed) return
    let bytes = 0
    raw.on('data', ({ length }: Buffer | string) => {
      bytes += length
      const isTooLong = rights === NO_RIGHTS && bytes > ANONYMOUS_BODY_BYTES_MAX
      if (!isTooLong && memory.tryCharge(length)) return
      raw.removeAllListeners('data').removeAllListeners('end')
      this.meters.limited[isTooLong ? 'strangerBody' : 'bodies']++
      if (isTooLong)
        reject(
          socket,
          this.clock,
          '413 Content Too Large',
          `Without a login, the body is limited to ${ANONYMOUS_BODY_BYTES_MAX} bytes`
        )
      else
        reject(
          socket,
          this.clock,
          '429 Too Many Requests',
          `[AXONIQ-1900] ${memory.refuse(length)}`,
          'AxonIQ-ErrorCode: AXONIQ-1900\r\n'
        )
    })
  }
}

/**
 * Sends an error response, and discards the rest of the request without parsing it. The connection is not closed immediately, because a
 * client that is still sending could then lose the response (RFC 9112 §9.6).
 */
function reject(socket: Socket, clock: Clock, status: string, text: string, headers = ''): void {
  socket.removeAllListeners('data').on('data', () => {})
  socket.write(
    `HTTP/1.1 ${status}\r\nConnection: close\r\n${headers}Content-Type: text/plain; charset=utf-8\r\nContent-Length: ${Buffer.byteLength(text)}\r\n\r\n${text}`
  )
  const timer = clock.after(LINGER_MS, () => socket.destroy())
  socket.once('close', () => timer.cancel())
}
