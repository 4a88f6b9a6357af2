import type { ServerResponse } from 'node:http'
import { stringify } from 'node:querystring'
import { Readable } from 'node:stream'
import { CLIENT_CLOSED_REQUEST } from '../../src/access/index.js'
import { type Logger, type Scheduler, withoutMessage } from '../../src/kernel/index.js'
import {
  BadRequest,
  type HttpRequest,
  type HttpResponse,
  type RouteInput,
  readsContent
} from '../../src/wire/index.js'
import { checkPermission, contextsToCheck } from './access/guard.js'
import { describeRequest } from './audit.js'
import { type IncomingRequest, parseJsonBody, requestedContextName } from './incoming-request.js'
import { validateRequest } from './openapi/validate-request.js'
import { chargeAfterDisconnect, chargedStream, responseHolder } from './request-memory.js'

const RESPONSE_MEMBERS: readonly string[] = ['status', 'headers', 'json', 'type', 'body']

/**
 * Validates a request that the guard has admitted, and calls the handler of its route. Returns the response, or undefined if the caller
 * disconnected before the handler could start. A streamed body is destroyed when the caller disconnects or loses its permission.
 */
export async function runRoute(
  request: IncomingRequest,
  raw: ServerResponse,
  { log, scheduler }: { readonly log: Logger; readonly scheduler: Scheduler }
): Promise<HttpResponse | undefined> {
  const input = await validateRequest(request)
  // The permission may have been revoked while the request waited for its turn.
  checkPermission(request)
  // If the caller disconnected during authentication, `close` has already been emitted.
  if (raw.destroyed || request.socket.destroyed) return undefined
  const closed = new AbortController()
  const { signal } = closed
  raw.once('close', () => closed.abort())
  if (readsContent(request.route!.operation)) request.memory.holder = responseHolder(raw)
  const result = await callHandler(request, input, signal)
  if (signal.aborted) return { status: result.status ?? 200 }
  const { body, ...response } = result
  if (response.json !== undefined || body === undefined || typeof body === 'string' || Buffer.isBuffer(body))
    return result

  const stream = body instanceof Readable ? body : chargedStream(body, raw, request.memory, scheduler)
  raw.once('close', () => stream.destroy())
  stream.on('error', error => {
    if (raw.headersSent && !signal.aborted)
      log.error(
        { path: request.route?.path, error: withoutMessage(error) },
        'failed to stream an HTTP response'
      )
  })
  // Omit the stream for a HEAD request. Fastify would drain the stream, which may never end.
  if (request.method === 'HEAD') return { type: 'text/plain; charset=utf-8', ...response }
  // Check again, because `hold` reports only future revocations. The permission may have been revoked while the handler was running.
  checkPermission(request)
  for (const context of contextsToCheck(request))
    raw.once(
      'close',
      request.rights.hold(context, () => raw.destroy())
    )
  return { ...response, body: stream }
}

async function callHandler(request: IncomingRequest, input: RouteInput, signal: AbortSignal) {
  const route = request.route!
  const release = chargeAfterDisconnect(request.memory, signal)
  try {
    const httpRequest = toHttpRequest(request, signal)
    request.auditDetails = describeRequest(route, httpRequest, input)
    const response = await route.handle(httpRequest, input)
    if (
      response?.constructor === Object &&
      Object.keys(response).every(key => RESPONSE_MEMBERS.includes(key))
    )
      return response
    throw new Error(
      `The route ${route.path} must return an object with only these members: ${RESPONSE_MEMBERS.join(', ')}`
    )
  } catch (error) {
    // It is not an error if the handler aborted because the caller disconnected.
    if (signal.aborted && /^(Abort|Closed)Error$/.test((error as Error | undefined)?.name ?? ''))
      return { status: CLIENT_CLOSED_REQUEST }
    throw error
  } finally {
    release()
  }
}

function toHttpRequest(request: IncomingRequest, signal: AbortSignal): HttpRequest {
  const { url, protocol, host, params, headers, rights, memory } = request
  return {
    url,
    protocol,
    host,
    params,
    query: new URLSearchParams(stringify(request.query)),
    headers,
    context: requestedContextName(request),
    rights,
    memory,
    from: request.ip,
    signal,
    text: request.body ?? '',
    json() {
      const body = parseJsonBody(request)
      if (body === null || typeof body !== 'object' || Array.isArray(body))
        throw new BadRequest('The request body must be a JSON object')
      return body as Record<string, unknown>
    }
  }
}
