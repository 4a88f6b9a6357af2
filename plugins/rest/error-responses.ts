import { EpochMs, type Infer, Type } from '../../src/api/index.js'
import { ConnectionError, HandlerError, MyelinError, Rejection } from '../../src/client/index.js'
import { type Logger, withoutMessage } from '../../src/kernel/index.js'
import {
  ERROR_CODES,
  type ErrorCode,
  type HttpResponse,
  type HttpRoute,
  html,
  isErrorCode,
  ServerError
} from '../../src/wire/index.js'
import { type IncomingRequest, isBrowser, requestPath } from './incoming-request.js'

const NO_ROUTE =
  'No route has this path. If it belongs to an add-on or another plugin, add that to myelin.plugins on this node'

// An `import` would evaluate the module's lazy exports too, and loading its WebSocket client adds a tenth to the startup time.
export const { STATUS_CODES } = process.getBuiltinModule('node:http')

/** The codes for an unavailable handler. They get status 503, because their statuses in `ERROR_CODES` suggest a bug or a rejection. */
const UNHANDLED_CODES = ['AXONIQ-4000', 'AXONIQ-5000', 'AXONIQ-5002']

export interface ErrorResponseOptions {
  readonly product: string
  readonly version: string
  readonly contextPath: string
  readonly log: Logger
}

/** The Spring Boot-style response body for an error that has no error code. */
export const SpringErrorJson = Type.Object({
  timestamp: EpochMs,
  status: Type.Integer(),
  error: Type.String(),
  message: Type.String(),
  path: Type.String({ examples: ['/v1/context'] }),
  asVersion: Type.String({ examples: ['4.6.11'] }),
  product: Type.String({ examples: ['Myelin'] })
})

/** Builds error responses. An error with an `AXONIQ` code becomes plain text, and a rejection JSON. Any other becomes JSON, or HTML for a browser. */
export class ErrorResponses {
  #patterns: readonly { readonly method: string; readonly pattern: RegExp }[] | undefined

  constructor(
    private readonly options: ErrorResponseOptions,
    private readonly routes: readonly HttpRoute[]
  ) {}

  /** Returns the response for an error. An error that has neither an error code nor a 4xx `statusCode` is logged and gets status 500. */
  forError(error: Error & { readonly statusCode?: number }, request: IncomingRequest): HttpResponse {
    const code = errorCodeOf(error)
    if (error instanceof Rejection && code === undefined) {
      return {
        status: error.statusCode,
        json: { code: error.code, message: error.message, data: error.data }
      }
    }
    if (code !== undefined) {
      return {
        status: statusOf(error, code),
        headers: { 'AxonIQ-ErrorCode': code },
        body: `[${code}] ${error.message}`
      }
    }
    const status = Math.min(error.statusCode ?? 500, 500)
    // Fastify reports a caller that disconnects before the first chunk of a stream as an error.
    const isAbandoned =
      request.socket.destroyed && (error as NodeJS.ErrnoException).code === 'ERR_STREAM_PREMATURE_CLOSE'
    if (status === 500 && !isAbandoned) {
      const path = request.route && this.options.contextPath + request.route.path
      // The route may be a plugin's. The caller gets the message.
      this.options.log.error(
        { method: request.method, path, error: withoutMessage(error) },
        'HTTP request failed'
      )
    }
    return this.#problem(request, status, error.message)
  }

  /** Returns 405 if the path exists for other methods, and 404 otherwise. */
  forUnmatched(request: IncomingRequest): HttpResponse {
    const { contextPath } = this.options
    this.#patterns ??= this.routes.map(({ method, path }) => ({
      method,
      pattern: toPattern(contextPath + path)
    }))
    // The start page is also served without its trailing slash.
    const path = requestPath(request) === contextPath ? `${contextPath}/` : requestPath(request)
    const methods = this.#patterns
      .filter(({ pattern }) => pattern.test(path))
      .flatMap(({ method }) => (method === 'GET' ? [method, 'HEAD'] : method))
    if (methods.length === 0 || methods.includes(request.method)) return this.#problem(request, 404, NO_ROUTE)
    return { ...this.#problem(request, 405), headers: { Allow: [...new Set(methods)].sort().join(', ') } }
  }

  #problem(
    request: IncomingRequest,
    status: number,
    detail?: string
  ): HttpResponse<Infer<typeof SpringErrorJson>> {
    const error = STATUS_CODES[status] ?? 'Error'
    const message = detail ?? error
    if (isBrowser(request)) {
      const page = html`<!doctype html><title>${status} ${error}</title><h1>${status} ${error}</h1><p>${message}</p>\n`
      return { status, type: 'text/html; charset=utf-8', body: page.text }
    }
    const { version: asVersion, product } = this.options
    const path = requestPath(request)
    return { status, json: { timestamp: Date.now(), status, error, message, path, asVersion, product } }
  }
}

function toPattern(path: string): RegExp {
  const escaped = path.replace(/[.+*^${}()|[\]\\]/g, '\\$&')
  return new RegExp(`^${escaped.replace(/:[^/]+/g, '[^/]+').replace(/\\\*$/, '.*')}$`)
}

function statusOf(error: Error, code: ErrorCode): number {
  // `ERROR_CODES` describes the server's errors. AXONIQ-4002 means a timeout there, but a handler sends it for any failure.
  if (error instanceof HandlerError || error instanceof Rejection) return error.statusCode
  return error instanceof MyelinError && UNHANDLED_CODES.includes(code) ? 503 : ERROR_CODES[code].httpStatus
}

function errorCodeOf(error: unknown): ErrorCode | undefined {
  if (error instanceof ConnectionError) return 'AXONIQ-1500'
  return (error instanceof ServerError || error instanceof MyelinError) && isErrorCode(error.code)
    ? error.code
    : undefined
}
