import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type Clock, systemClock } from '../../src/kernel/index.js'
import { MemoryQuota } from '../../src/wire/grpc/index.js'
import { LimitMeters } from './meters/limit-meters.js'

/** Enough for the form of the login page. */
const STRANGER_BODY_BYTES_MAX = 16 * 1024
/** The bodies of all known callers together. */
const BODIES_BYTES_MAX = 64 * 1024 * 1024
/** Requests that a connection may send ahead of their answers. */
const PIPELINED_MAX = 64
/** Answers that need no right, and slow nobody down. */
const PROMPT_PER_SECOND = 200
const DELAY_MS = 100
const LINGER_MS = 10_000

/** With access control: bounds what requests may cost, whatever their route. Add it before the guard. */
export function limitRequests(app: FastifyInstance, clock = systemClock, meters = new LimitMeters()): void {
  const bodies = new MemoryQuota(BODIES_BYTES_MAX)
  limitPipelining(app, meters)
  slowFloods(app, clock, meters)
  app.addHook('preParsing', (request, _reply, payload, done) => {
    countBody(request, bodies, meters)
    done(null, payload)
  })
  // Node would read the rest of a body that nobody wants, however many pieces it has.
  app.addHook('onSend', ({ raw, headers }, reply, payload, done) => {
    if (!raw.complete && headers['transfer-encoding'] !== undefined) reply.header('Connection', 'close')
    done(null, payload)
  })
}

/**
 * While there are very many refusals and answers of open routes, the next request of a connection that got one waits. So a caller in a
 * loop leaves time for others.
 */
function slowFloods(app: FastifyInstance, clock: Clock, { limited }: LimitMeters): void {
  const slowed = new WeakSet<Socket>()
  let second = 0
  let answers = 0
  app.addHook('onRequest', ({ socket }, _reply, done) => {
    if (slowed.delete(socket)) {
      limited.flood++
      clock.after(DELAY_MS, () => socket.destroyed || done())
    } else done()
  })
  app.addHook('onResponse', ({ routeOptions, socket }, { statusCode }, done) => {
    const now = Math.floor(clock.monotonicMs() / 1000)
    if (now !== second) answers = 0
    second = now
    const needsNoRight = statusCode >= 400 || routeOptions.config?.operation === 'OPEN'
    if (needsNoRight && ++answers > PROMPT_PER_SECOND) slowed.add(socket)
    done()
  })
}

function limitPipelining({ server }: FastifyInstance, { limited }: LimitMeters): void {
  const unanswered = new WeakMap<Socket, number>()
  server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
    const count = (unanswered.get(socket) ?? 0) + 1
    unanswered.set(socket, count)
    response.once('close', () => unanswered.set(socket, unanswered.get(socket)! - 1))
    if (count <= PIPELINED_MAX) return
    limited.pipelining++
    socket.destroy()
  })
}

function countBody({ raw, rights }: FastifyRequest, bodies: MemoryQuota, meters: LimitMeters): void {
  const hasBody = 'transfer-encoding' in raw.headers || Number(raw.headers['content-length']) > 0
  if (!hasBody || raw.socket.destroyed) return
  const caller = rights.isIdentified ? rights.identity.id : undefined
  let bytes = 0
  const count = ({ length }: Buffer | string) => {
    if (
      caller === undefined ? bytes + length <= STRANGER_BODY_BYTES_MAX : bodies.tryAcquire(caller, length)
    ) {
      bytes += length
      meters.bodyBytes = bodies.usedBytes
      return
    }
    raw.removeAllListeners('data').removeAllListeners('end')
    release()
    meters.limited[caller === undefined ? 'strangerBody' : 'bodies']++
    if (caller === undefined)
      refuse(
        raw.socket,
        '413 Content Too Large',
        `Without a login, a body may have ${STRANGER_BODY_BYTES_MAX} bytes`
      )
    else refuse(raw.socket, '429 Too Many Requests', 'Too many bodies are being received; try again later')
  }
  const release = () => {
    raw.socket.off('close', release)
    if (caller !== undefined) bodies.release(caller, bytes)
    meters.bodyBytes = bodies.usedBytes
    bytes = 0
  }
  raw.on('data', count).once('end', release)
  // Node tells a request nothing of the end of its connection once it has been answered.
  raw.socket.setMaxListeners(0).once('close', release)
}

/**
 * Answers, and discards what still arrives without parsing it. If the connection were closed at once, a client that is still sending
 * would lose the answer (RFC 9112 9.6).
 */
function refuse(socket: Socket, status: string, text: string): void {
  socket.removeAllListeners('data').on('data', () => {})
  socket.write(
    `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${text.length}\r\n\r\n${text}`
  )
  const timer = setTimeout(() => socket.destroy(), LINGER_MS)
  socket.once('close', () => clearTimeout(timer))
}
