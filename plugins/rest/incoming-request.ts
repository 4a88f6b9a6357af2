import type { IncomingHttpHeaders } from 'node:http'
import type { Socket } from 'node:net'
import type { Reservation } from '../../src/kernel/index.js'
import {
  type AuditDetails,
  BadRequest,
  type CallRights,
  type HttpRequest,
  type HttpRoute,
  type Operation
} from '../../src/wire/index.js'

/** A request before it reaches its route's handler. The guard, the audit log and validation all use this form. */
export interface IncomingRequest {
  readonly method: string
  /** The path and query string exactly as sent. */
  readonly url: string
  readonly protocol: 'http' | 'https'
  readonly host: string
  readonly headers: IncomingHttpHeaders
  readonly params: Record<string, string>
  readonly query: Record<string, string | string[] | undefined>
  /** The unparsed body. Undefined if there is none, or if it has not been read yet. */
  readonly body: string | undefined
  readonly ip: string
  readonly socket: Socket
  readonly memory: Reservation
  /** Undefined if no route matches. */
  readonly route: HttpRoute | undefined
  /** The caller's rights. If access control is off, the caller has all rights. Otherwise it has none until it is authenticated. */
  rights: CallRights
  /** What the route declares about the request. Set before its handler runs. */
  auditDetails?: AuditDetails | undefined
}

const JSON_TYPE = /^application\/([\w.-]+\+)?json\s*(;|$)/i

/** Parsing, validating and storing a body take time per value, so its size in bytes does not bound them well enough. */
const VALUES_MAX = 5_000
/** Enough for 1,000 ordinary events, or for one message with the most metadata entries. */
const MESSAGE_VALUES_MAX = 15_000
const MESSAGE_OPERATIONS: readonly (Operation | undefined)[] = [
  'APPEND_EVENT',
  'APPEND_SNAPSHOT',
  'DISPATCH_COMMAND',
  'DISPATCH_QUERY'
]

export function requestPath({ url }: { readonly url: string }): string {
  return url.split('?')[0]!
}

/** Returns the first value of a query parameter. */
export function queryValue({ query }: IncomingRequest, name: string): string | undefined {
  const value = query[name]
  return Array.isArray(value) ? value[0] : value
}

/** Returns the value of `HttpRequest.context`. */
export function requestedContextName(request: IncomingRequest): string {
  const header = request.headers['axoniq-context'] as string | undefined
  const named = queryValue(request, 'context') || queryValue(request, 'AxonIQ-Context') || header
  return request.params.context ?? (named || 'default')
}

/** Returns whether the client prefers HTML, which only browsers do. */
export function isBrowser({ headers }: Pick<HttpRequest, 'headers'>): boolean {
  return String(headers.accept).startsWith('text/html')
}

/** Parses the body as JSON. Throws a `BadRequest` if it is missing, malformed, too complex, or of another media type. */
export function parseJsonBody({ body, headers, route }: IncomingRequest): unknown {
  if (!body) throw new BadRequest('The request body is missing: send a JSON object')
  const type = headers['content-type'] ?? ''
  if (!JSON_TYPE.test(type))
    throw new BadRequest(
      `Unsupported content type "${type}": send JSON with Content-Type: application/json`,
      415
    )
  checkJsonValues(body, route?.operation)
  try {
    return JSON.parse(body)
  } catch (error) {
    throw new BadRequest(`The request body is not valid JSON: ${(error as Error).message}`)
  }
}

/** Throws a `BadRequest` with status 413 if a JSON text has more members and array elements than `operation` allows. */
export function checkJsonValues(text: string, operation: Operation | undefined): void {
  const max = MESSAGE_OPERATIONS.includes(operation) ? MESSAGE_VALUES_MAX : VALUES_MAX
  if (text.length > max && countValues(text) > max)
    throw new BadRequest(
      `The request body has more than ${max} JSON values. Split it into several requests`,
      413
    )
}

/** Each nested value follows a comma or an opening bracket outside a string. An empty array or object counts as one more. */
function countValues(text: string): number {
  let values = 0
  let isInString = false
  for (let i = 0; i < text.length; i++) {
    const character = text[i]
    if (character === '"') isInString = !isInString
    else if (isInString) i += character === '\\' ? 1 : 0
    else if (character === ',' || character === '[' || character === '{') values++
  }
  return values
}
