import { once } from 'node:events'
import { type ParsedUrlQuery, stringify } from 'node:querystring'
import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { type Logger, reasonOf } from '../../src/kernel/index.js'
import {
  type CallRights,
  type HttpRequest,
  type HttpResponse,
  type HttpRoute,
  type HttpRoutes,
  OPERATIONS,
  type RouteInput
} from '../../src/wire/index.js'
import type { Routes } from './http-server.js'
import { needs } from './needs.js'
import { objectBody, query } from './parameters.js'

export interface ContributedRoutesOptions {
  readonly log: Logger
}

const ANSWER_MEMBERS: readonly string[] = ['status', 'headers', 'json', 'type', 'body']

/** Serves the routes that plugins add to `HttpRoutes`, with the same guard, audit, metrics and errors as all others. */
export function contributedRoutes(
  contributions: readonly HttpRoutes[],
  options: ContributedRoutesOptions
): Routes {
  return app => {
    for (const route of contributions.flatMap(({ routes }) => routes)) {
      const { method, path, operation, description } = route
      try {
        if (!Object.hasOwn(OPERATIONS, operation))
          throw new Error(
            `its operation is ${operation}, and must be one of ${Object.keys(OPERATIONS).join(', ')}`
          )
        app.route({
          method,
          url: path,
          config: {
            ...needs(operation, description).config,
            checkedContext: request => checkedContext(route, request)
          },
          handler: (_request, reply) => serve(route, reply, options.log)
        })
      } catch (error) {
        throw new Error(`The route ${method} ${path} of a plugin cannot be served: ${reasonOf(error)}`, {
          cause: error
        })
      }
    }
  }
}

async function serve(route: HttpRoute, reply: FastifyReply, log: Logger): Promise<FastifyReply> {
  const { request, raw: response } = reply
  const { rights } = request
  // A pipelined request waits for its turn: until then its response gets no `close`, so nothing would end its work.
  if (response.socket === null) {
    await once(response, 'socket')
    if (route.operation !== 'OPEN') rights.check(checkedContext(route, request))
  }
  // The caller has gone while it was identified, so no `close` would follow.
  if (response.destroyed || request.socket.destroyed) return reply.hijack()
  const closed = new AbortController()
  const { signal } = closed
  response.once('close', () => closed.abort())
  const {
    status = 200,
    headers = {},
    json,
    type = 'text/plain; charset=utf-8',
    body
  } = await answerOf(route, requestOf(request, rights, signal), request.input)
  if (signal.aborted) return reply.hijack()
  reply
    .code(status)
    .type(json === undefined ? type : 'application/json; charset=utf-8')
    .headers(headers)
  if (json !== undefined) return reply.send(JSON.stringify(json))
  if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body)) return reply.send(body)

  const stream = body instanceof Readable ? body : Readable.from(body, { highWaterMark: 1 })
  response.once('close', () => stream.destroy())
  stream.on('error', error => {
    if (response.headersSent && !signal.aborted)
      log.error({ path: route.path, error }, 'an HTTP answer broke off')
  })
  // Fastify would read the stream to its end, which may never come.
  if (request.method === 'HEAD') return reply.send()
  // `hold` reports only later losses, not one while the route made its answer.
  if (route.operation !== 'OPEN') rights.check(checkedContext(route, request))
  response.once(
    'close',
    rights.hold(checkedContext(route, request), () => response.destroy())
  )
  return reply.send(stream)
}

async function answerOf(route: HttpRoute, request: HttpRequest, input: RouteInput): Promise<HttpResponse> {
  try {
    const answer = await route.handle(request, input)
    if (answer?.constructor === Object && Object.keys(answer).every(name => ANSWER_MEMBERS.includes(name)))
      return answer
    throw new Error(
      `The route ${route.path} must return an object with no other members than ${ANSWER_MEMBERS.join(', ')}`
    )
  } catch (error) {
    // A route that ends because its caller has gone has not failed.
    if (request.signal.aborted && (error as Error | undefined)?.name === 'AbortError') return {}
    throw error
  }
}

function requestOf(request: FastifyRequest, rights: CallRights, signal: AbortSignal): HttpRequest {
  return {
    url: request.url,
    protocol: request.protocol,
    host: request.host,
    params: request.params as Record<string, string>,
    query: new URLSearchParams(stringify(request.query as ParsedUrlQuery)),
    headers: request.headers,
    context: contextOf(request),
    rights,
    from: request.ip,
    signal,
    text: typeof request.body === 'string' ? request.body : '',
    json: () => objectBody(request)
  }
}

/** The context in which the caller needs the right. Undefined: in any one. */
function checkedContext({ anyContext, operation }: HttpRoute, request: FastifyRequest): string | undefined {
  return anyContext || operation === 'AUTHENTICATED' || operation === 'OPEN' ? undefined : contextOf(request)
}

function contextOf(request: FastifyRequest): string {
  const { context } = request.params as { context?: string }
  const header = request.headers['axoniq-context'] as string | undefined
  return context ?? (query(request, 'context') || query(request, 'AxonIQ-Context') || header || 'default')
}
