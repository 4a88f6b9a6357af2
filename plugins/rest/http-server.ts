import Fastify, { type FastifyError, type FastifyInstance, type FastifyRequest } from 'fastify'
import { type Logger, systemClock } from '../../src/kernel/index.js'
import {
  ALL_RIGHTS,
  type CallRights,
  NO_RIGHTS,
  type PortTls,
  type RouteInput
} from '../../src/wire/index.js'
import { refuseForeignHost } from './access/foreign-host.js'
import { refuseForeignPage } from './access/foreign-page.js'
import { auditRequests } from './audit.js'
import { ErrorResponses } from './error-responses.js'
import type { IncomingRequest } from './incoming-request.js'
import type { LimitMeters } from './meters/limit-meters.js'
import type { RequestMeters } from './meters/request-meters.js'
import { validateRequest } from './openapi/validate-request.js'
import { limitRequests } from './request-limits.js'
import { RouteTable } from './route-table.js'

declare module 'fastify' {
  interface FastifyRequest {
    /** All rights without access control. With it, none until the guard has identified the caller. */
    rights: CallRights
    input: RouteInput
  }
}

export interface HttpServerOptions {
  /** Undefined: plain HTTP. */
  readonly tls?: PortTls | undefined
  readonly product: string
  readonly version: string
  /** Prefix of every path: empty, or with a slash at its beginning and none at its end. */
  readonly contextPath: string
  /** Whether X-Forwarded headers of a proxy are trusted. */
  readonly trustProxy: boolean
  /** Measures every request that was answered. */
  readonly requests?: RequestMeters
  readonly limitMeters?: LimitMeters
  /** Gets a line for every request for a change. */
  readonly audit?: Logger
  readonly log: Logger
  /** Absent: access control is off. */
  readonly guard?: ((app: FastifyInstance) => void) | undefined
  /** Without access control: the public names under which browsers may call this node over plain HTTP. */
  readonly allowedHosts?: readonly string[]
  /** How long a client may take to send the headers of a request, also the first one on a new connection. */
  readonly headersTimeoutMs?: number
}

export type Routes = (app: FastifyInstance) => void

const BODY_BYTES_MAX = 1024 * 1024
const CONNECTION_IDLE_MS = 60_000
const REQUEST_RECEIVE_MS = 60_000
const HEADERS_TIMEOUT_MS = 10_000
/** Names of components, processors and queries are full class names with generic parameters. */
const PATH_PARAMETER_MAX = 2000
/** Only proxies in private networks are trusted, as in Tomcat: any client could send false X-Forwarded headers. */
const PROXIES = 'loopback, linklocal, uniquelocal'

/** Creates an HTTP server with these routes, and with the conventions that scripts and tools rely on. */
export function createHttpServer(options: HttpServerOptions, routes: readonly Routes[]): FastifyInstance {
  const replies = new ErrorResponses(options)
  const { headersTimeoutMs = HEADERS_TIMEOUT_MS, tls } = options
  const patience = { headersTimeout: headersTimeoutMs, connectionsCheckingInterval: headersTimeoutMs / 2 }
  const app = Fastify({
    bodyLimit: BODY_BYTES_MAX,
    keepAliveTimeout: CONNECTION_IDLE_MS,
    requestTimeout: REQUEST_RECEIVE_MS,
    http: patience,
    // Fastify has different types for servers with and without TLS. The cast makes them equal.
    ...(tls && { https: { ...tls.options, ...patience } as unknown as null }),
    forceCloseConnections: true,
    trustProxy: options.trustProxy && PROXIES,
    routerOptions: { maxParamLength: PATH_PARAMETER_MAX },
    frameworkErrors: (error, request, reply) => {
      void replies.send(error, request as FastifyRequest, reply)
    }
  })
  keepBodiesUnread(app)
  startWithRights(app, options.guard === undefined ? ALL_RIGHTS : NO_RIGHTS)
  const table = new RouteTable(app)
  options.requests?.watch(app)
  if (options.audit !== undefined) auditRequests(app, options.audit, options.guard !== undefined)
  if (options.guard === undefined) trustEverybody(app, options.allowedHosts ?? [])
  else {
    limitRequests(app, systemClock, options.limitMeters)
    options.guard(app)
  }
  app.addHook('preHandler', async request => {
    const incoming = Object.assign(request, { route: request.routeOptions.config })
    request.input = await validateRequest(incoming as unknown as IncomingRequest)
  })
  app.setErrorHandler((error, request, reply) => replies.send(error as FastifyError, request, reply))
  app.setNotFoundHandler((request, reply) => {
    const methods = table.methodsOf(request.url)
    if (methods.length === 0 || methods.includes(request.method)) return replies.problem(request, reply, 404)
    return replies.problem(request, reply.header('Allow', methods.join(', ')), 405)
  })
  app.register(
    // Async, so that an error from `RouteTable` makes the start fail.
    async scope => {
      for (const add of routes) add(scope)
    },
    { prefix: options.contextPath }
  )
  return app
}

function startWithRights(app: FastifyInstance, rights: CallRights): void {
  app.decorateRequest('rights')
  app.addHook('onRequest', (request, _reply, done) => {
    request.rights = rights
    done()
  })
}

/** Without access control every client may do everything, except for pages of other servers in the browser of a user. */
function trustEverybody(app: FastifyInstance, allowedHosts: readonly string[]): void {
  app.addHook('onRequest', async request => {
    refuseForeignHost(request.headers, allowedHosts)
    refuseForeignPage(request)
  })
}

/** Leaves bodies unparsed until a route calls `objectBody`: clients also send empty bodies, and types that no route reads. */
function keepBodiesUnread(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'string' }, (_request, body, done) => done(null, body))
}
