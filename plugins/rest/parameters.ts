import type { FastifyRequest } from 'fastify'
import { BadRequest } from '../../src/wire/index.js'

export { BadRequest }

export function pathParameter(request: FastifyRequest, name: string): string {
  return (request.params as Record<string, string>)[name]!
}

export function query(request: FastifyRequest, name: string): string | undefined {
  const value = (request.query as Record<string, string | string[] | undefined>)[name]
  return Array.isArray(value) ? value[0] : value
}

export function requiredQuery(request: FastifyRequest, name: string): string {
  const value = query(request, name)
  if (value === undefined) throw new BadRequest(`Required request parameter '${name}' is missing`)
  return value
}

/** The contexts that a list shows: those that the request names, or all, but only if the caller may see them. */
export function contextFilter(request: FastifyRequest): (context: string) => boolean {
  const value = requiredQuery(request, 'context')
  const isShown = visible(request)
  if (value === '' || value === 'null') return isShown
  const named = new Set(value.split(',').map(name => name.trim()))
  return context => named.has(context) && isShown(context)
}

/** Which contexts the caller of this route may see. */
export function visible({ rights }: FastifyRequest): (context: string) => boolean {
  return context => rights.may(context)
}

const JSON_TYPE = /^application\/([\w.-]+\+)?json\s*(;|$)/i

/** Give `Body` only if the description of the route has checked that shape. */
export function objectBody<Body = Readonly<Record<string, unknown>>>(request: FastifyRequest): Body {
  const body = jsonBody(request)
  if (body === null || typeof body !== 'object' || Array.isArray(body)) {
    throw new BadRequest('The body must be a JSON object')
  }
  return body as Body
}

export function jsonBody(request: FastifyRequest): unknown {
  const text = request.body
  if (typeof text !== 'string' || text === '')
    throw new BadRequest('The request needs a JSON object as its body')
  const type = request.headers['content-type'] ?? ''
  if (!JSON_TYPE.test(type)) {
    throw new BadRequest(
      `The body has the type "${type}": send JSON, with Content-Type: application/json`,
      415
    )
  }
  return parse(text)
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new BadRequest(`The body is no JSON: ${(error as Error).message}`)
  }
}
