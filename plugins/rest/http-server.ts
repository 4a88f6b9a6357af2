// The only file that uses Fastify. It mounts the routes, and defines the order of the steps that every request passes through.

import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import { AuditLog } from '../../src/access/index.js'
import {
  AdmissionControl,
  type Clock,
  type Logger,
  reasonOf,
  type Scheduler,
  systemClock,
  systemScheduler,
  type TrustedProxies
} from '../../src/kernel/index.js'
import {
  ALL_RIGHTS,
  admit,
  type HttpResponse,
  type HttpRoute,
  isAuditedRoute,
  NO_RIGHTS,
  OPERATIONS,
  overloadError,
  type PortTls
} from '../../src/wire/index.js'
import {
  checkHostHeader,
  ISOLATION_HEADERS,
  isPartOfPage,
  rejectCrossOriginMutation,
  rejectCrossOriginRead
} from './access/browser-checks.js'
import { type AuthGuard, reauthorizeAfterBody } from './access/guard.js'
import { auditRequest } from './audit.js'
import { ErrorResponses } from './error-responses.js'
import { HandlerQueue } from './handler-queue.js'
import type { IncomingRequest } from './incoming-request.js'
import { InputPacer } from './input-pacer.js'
import { LimitMeters } from './meters/limit-meters.js'
import type { RequestMeters } from './meters/request-meters.js'
import { RequestLimits } from './request-limits.js'
import {
  estimateParsedBytes,
  estimateValueBytes,
  ownerOfRequest,
  reserveForRequest
} from './request-memory.js'
import { runRoute } from './run-route.js'

export type HttpServer = FastifyInstance

export interface HttpServerOptions {
  /** Undefined for plain HTTP. */
  readonly tls?: PortTls | undefined
  readonly product: string
  readonly version: string
  /** The prefix of every path. It is either empty, or starts with a slash and does not end with one. */
  readonly contextPath: string
  /** The proxies whose X-Forwarded headers are trusted. */
  readonly trustProxy: TrustedProxies
  readonly admission?: AdmissionControl
  /** Called for each request that has passed access control. */
  readonly onAuthorized?: (request: IncomingRequest) => void
  readonly requests?: RequestMeters
  readonly limitMeters?: LimitMeters
  /** Receives the records of audited requests. */
  readonly audit?: Logger
  readonly log: Logger
  /** Absent if access control is off. */
  readonly guard?: AuthGuard | undefined
  /** The public host names that browsers may use. Checked only over plain HTTP, and only for callers that have not logged in. */
  readonly allowedHosts?: readonly string[]
  /** Whether the port is bound to a loopback address. */
  readonly isLoopbackOnly?: boolean
  /** How long a client may take to send the headers of a request, including the first request on a connection. */
  readonly headersTimeoutMs?: number
  readonly clock?: Clock
  readonly scheduler?: Scheduler
}

/** The options with their defaults, and what the steps of a request share. */
type StepOptions = HttpServerOptions &
  Required<Pick<HttpServerOptions, 'admission' | 'limitMeters' | 'scheduler'>> & {
    readonly handlers: HandlerQueue
    readonly auditLog: AuditLog | undefined
  }

const BODY_BYTES_MAX = 1024 * 1024
const CONNECTION_IDLE_MS = 60_000
const REQUEST_RECEIVE_MS = 60_000
const HEADERS_TIMEOUT_MS = 10_000
/** Maximum length of a path parameter. Component, processor and query names can be fully qualified class names with type arguments. */
const PATH_PARAMETER_MAX = 2000
const PRIVATE_NETWORKS = 'loopback, linklocal, uniquelocal'

/** Creates an HTTP server for these routes. Its `ready()` rejects if a route is invalid or conflicts with another route. */
export function createHttpServer(options: HttpServerOptions, routes: readonly HttpRoute[]): HttpServer {
  const errors = new ErrorResponses(options, routes)
  const sendError = (error: Error, request: FastifyRequest, reply: FastifyReply) =>
    void send(reply, errors.forError(error, incoming(request)))
  const { headersTimeoutMs = HEADERS_TIMEOUT_MS, tls, trustProxy } = options
  const timeouts = { headersTimeout: headersTimeoutMs, connectionsCheckingInterval: headersTimeoutMs / 2 }
  const app = Fastify({
    bodyLimit: BODY_BYTES_MAX,
    keepAliveTimeout: CONNECTION_IDLE_MS,
    requestTimeout: REQUEST_RECEIVE_MS,
    http: timeouts,
    // Fastify types servers with and without TLS differently. The cast unifies them.
    ...(tls && { https: { ...tls.options, ...timeouts } as unknown as null }),
    forceCloseConnections: true,
    trustProxy: trustProxy === 'unlisted' ? PRIVATE_NETWORKS : trustProxy,
    routerOptions: { maxParamLength: PATH_PARAMETER_MAX },
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
    frameworkErrors: sendError
  })
  // Bodies stay unparsed until a route needs them, because clients send empty bodies and wrong content types.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'string' }, (_request, body, done) => done(null, body))
  // A forged scheme or host affects only the forger's own response. A forged address would evade the login backoff and the audit log.
  if (trustProxy === 'unlisted')
    app.addHook('onRequest', ({ raw }, _reply, done) => {
      delete raw.headers['x-forwarded-for']
      done()
    })
  const {
    admission = new AdmissionControl(),
    limitMeters = new LimitMeters(),
    scheduler = systemScheduler
  } = options
  const steps = {
    ...options,
    admission,
    limitMeters,
    scheduler,
    handlers: new HandlerQueue(scheduler, limitMeters),
    auditLog: options.audit && new AuditLog(options.audit, systemClock, options.guard !== undefined)
  }
  observeRequests(app, steps)
  protectRoutes(app, steps)
  app.setErrorHandler(sendError)
  app.setNotFoundHandler((request, reply) => send(reply, errors.forUnmatched(incoming(request))))
  app.register(
    async scope => {
      for (const route of routes) mount(scope, route, steps)
    },
    { prefix: options.contextPath }
  )
  return app
}

/** Replaces Fastify's schema compilers, which are slow to load. Routes validate their own input. */
function noCompiler(): never {
  throw new Error('Routes must not pass a schema to Fastify')
}

/** Extends each request to an `IncomingRequest`, and records it in the metrics and the audit log. */
function observeRequests(app: FastifyInstance, { guard, auditLog, requests, admission }: StepOptions): void {
  app
    .decorateRequest('route')
    .decorateRequest('rights')
    .decorateRequest('memory')
    .decorateRequest('auditDetails')
  app.addHook('onRequest', (request, reply, done) => {
    const { route } = (request.routeOptions.config ?? {}) as { route?: HttpRoute }
    const memory = reserveForRequest(admission.memory, request.socket, reply.raw)
    Object.assign(request, { route, memory, rights: guard === undefined ? ALL_RIGHTS : NO_RIGHTS })
    done()
  })
  // A caller could evade `onResponse` by disconnecting.
  app.addHook('onSend', (request, { statusCode }, payload, done) => {
    if (auditLog) auditRequest(auditLog, incoming(request), statusCode)
    done(null, payload)
  })
  app.addHook('onResponse', (request, { statusCode, elapsedTime }, done) => {
    requests?.record(request.method, request.routeOptions.url ?? 'NOT_FOUND', statusCode, elapsedTime)
    done()
  })
}

function protectRoutes(app: FastifyInstance, options: StepOptions): void {
  const {
    guard,
    allowedHosts = [],
    isLoopbackOnly = false,
    clock = systemClock,
    admission,
    limitMeters,
    scheduler,
    handlers
  } = options
  const pacer = new InputPacer(app.server, admission.memory, scheduler, limitMeters)
  const limits = new RequestLimits(clock, limitMeters)
  limits.limitPipelining(app.server)
  if (guard === undefined) {
    // Without access control, all requests are allowed except those that a cross-origin page sends from a user's browser.
    app.addHook('onRequest', async request => {
      checkHostHeader(request.headers, allowedHosts, isLoopbackOnly)
      rejectCrossOriginMutation(incoming(request))
      rejectCrossOriginRead(incoming(request))
    })
  } else {
    authorizeRequests(app, guard, limits)
    // Health and metrics need no login, but only this machine is meant to see those of a loopback port.
    if (isLoopbackOnly)
      app.addHook('onRequest', async request => {
        const { rights, route, headers } = incoming(request)
        if (!rights.isIdentified && !isPartOfPage(route)) checkHostHeader(headers, allowedHosts, true)
      })
  }
  app.addHook('preParsing', (fastifyRequest, _reply, payload, done) => {
    const request = incoming(fastifyRequest)
    request.memory.transfer(ownerOfRequest(request))
    pacer.setOwner(request.socket, request.memory.owner)
    if (!request.memory.fits(0)) return done(overloadError(request.memory))
    options.onAuthorized?.(request)
    limits.limitBody(fastifyRequest.raw, request)
    done(null, payload)
  })
  app.addHook('preValidation', (request, reply, done) => {
    void handlers.start(incoming(request).memory.owner, reply.raw, done)
  })
  app.addHook('preHandler', async request => {
    const { memory, body } = incoming(request)
    if (body) admit(memory, estimateParsedBytes(body))
  })
}

function authorizeRequests(app: FastifyInstance, guard: AuthGuard, limits: RequestLimits): void {
  app.addHook('onRequest', ({ socket }, _reply, done) => limits.throttle(socket, done))
  app.addHook('onRequest', async (request, reply) => {
    const challenge = await guard(incoming(request))
    return challenge && send(reply, challenge)
  })
  app.addHook('preHandler', async request => reauthorizeAfterBody(incoming(request)))
  // Close the connection, or Node would read the rest of an unwanted chunked body, however long it is.
  app.addHook('onSend', ({ raw, headers }, reply, payload, done) => {
    if (!raw.complete && headers['transfer-encoding'] !== undefined) reply.header('Connection', 'close')
    done(null, payload)
  })
  app.addHook('onResponse', (request, { statusCode }, done) => {
    limits.recordResponse(incoming(request), statusCode)
    done()
  })
}

function mount(app: FastifyInstance, route: HttpRoute, options: StepOptions): void {
  const { method, path, operation } = route
  try {
    if (!Object.hasOwn(OPERATIONS, operation))
      throw new Error(
        `its operation is ${operation}, but must be one of ${Object.keys(OPERATIONS).join(', ')}`
      )
    if (route.audit === undefined && isAuditedRoute(route))
      options.auditLog?.reportUndeclared(`${method} ${path}`)
    app.route({
      method,
      url: path,
      config: { route },
      async handler(request, reply) {
        const response = await runRoute(incoming(request), reply.raw, options)
        if (response === undefined) return reply.hijack()
        const { memory } = incoming(request)
        // The body is in memory while the response waits for its turn. From then on, `send` charges it.
        const waitingBytes = byteLengthOf(response.body) + estimateValueBytes(response.json)
        memory.charge(waitingBytes)
        const isSent = await options.handlers.respond(memory.owner, reply.raw, () => {
          memory.release(waitingBytes)
          send(reply, response)
        })
        if (isSent) return reply
        if (options.auditLog) auditRequest(options.auditLog, incoming(request), response.status ?? 200)
        return reply.hijack()
      }
    })
  } catch (cause) {
    throw new Error(`Cannot serve the route ${method} ${path}: ${reasonOf(cause)}`, { cause })
  }
}

function send(reply: FastifyReply, { status = 200, headers = {}, json, type, body }: HttpResponse) {
  // Send JSON as bytes. For a string body, Fastify would append a charset to a custom media type.
  const content = json === undefined ? body : Buffer.from(JSON.stringify(json))
  const defaultType = json === undefined ? 'text/plain; charset=utf-8' : 'application/json; charset=utf-8'
  if (content !== undefined || type !== undefined) reply.type(type ?? defaultType)
  // Errors of the router are sent before any hook has run, so the request may have no reservation.
  const { memory } = incoming(reply.request) as Partial<IncomingRequest>
  memory?.charge(byteLengthOf(content))
  return reply.code(status).headers(ISOLATION_HEADERS).headers(headers).send(content)
}

/** Returns 0 for a streamed body, which is charged chunk by chunk. */
function byteLengthOf(body: HttpResponse['body']): number {
  return typeof body === 'string' || Buffer.isBuffer(body) ? Buffer.byteLength(body) : 0
}

/** The cast is safe because the hook installed by `observeRequests` has added the members of `IncomingRequest`. */
function incoming(request: FastifyRequest): IncomingRequest {
  return request as unknown as IncomingRequest
}
