import { STATUS_CODES } from 'node:http'
import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify'
import type { Logger } from '../../src/kernel/index.js'
import { ERROR_CODES, html, ServerError } from '../../src/wire/index.js'

export interface ErrorResponseOptions {
  readonly product: string
  readonly version: string
  readonly log: Logger
}

/** Answers for failed requests: a text with a code for errors of the server, otherwise a JSON object, or a page for browsers. */
export class ErrorResponses {
  constructor(private readonly options: ErrorResponseOptions) {}

  send(error: FastifyError, request: FastifyRequest, reply: FastifyReply): FastifyReply {
    if (error instanceof ServerError) {
      return reply
        .code(ERROR_CODES[error.code].httpStatus)
        .header('AxonIQ-ErrorCode', error.code)
        .type('text/plain; charset=utf-8')
        .send(`[${error.code}] ${error.message}`)
    }
    const status = error.statusCode !== undefined && error.statusCode < 500 ? error.statusCode : 500
    if (status === 500) {
      const path = request.routeOptions.url
      this.options.log.error({ method: request.method, path, error }, 'an HTTP request failed')
    }
    return this.problem(request, reply, status, error.message)
  }

  problem(request: FastifyRequest, reply: FastifyReply, status: number, message?: string): FastifyReply {
    const reason = STATUS_CODES[status] ?? 'Error'
    if (isBrowser(request)) {
      return reply
        .code(status)
        .type('text/html; charset=utf-8')
        .send(page(status, reason, message ?? reason))
    }
    return reply
      .code(status)
      .type('application/json; charset=utf-8')
      .send({
        timestamp: Date.now(),
        status,
        error: reason,
        message: message ?? reason,
        path: request.url.split('?')[0],
        asVersion: this.options.version,
        product: this.options.product
      })
  }
}

/** Whether the client prefers HTML. Other tools send no such Accept header. */
export function isBrowser({ headers }: FastifyRequest): boolean {
  return headers.accept?.startsWith('text/html') === true
}

function page(status: number, reason: string, message: string): string {
  return html`<!doctype html><title>${status} ${reason}</title><h1>${status} ${reason}</h1><p>${message}</p>
`.text
}
