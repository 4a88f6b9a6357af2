import type { IncomingHttpHeaders } from 'node:http'
import { BadRequest } from '../../../src/wire/index.js'
import type { IncomingRequest } from '../incoming-request.js'

export const CROSS_ORIGIN_MESSAGE =
  'Cross-origin request rejected. If the page does come from this server, a proxy has changed the Host header. Configure the proxy to forward the host and port that the browser sends (docs/how-to/run-behind-a-proxy.md).'

/**
 * GET operations that need the same protection as mutations. They transfer leadership, may create a backup, or start a search. A search
 * is included because its timing can leak event data.
 */
const MUTATING: ReadonlySet<string> = new Set([
  'RAFT_STEPDOWN',
  'CREATE_CONTROLDB_BACKUP',
  'LIST_BACKUP_FILENAMES',
  'LIST_BACKUP_LOGFILES',
  'SEARCH_EVENTS'
])

/**
 * Returns whether a mutating request comes from a page of another origin (CSRF). Browsers attach the user's credentials no matter which
 * page sends the request. The `Sec-Fetch-Site` header identifies such requests, but browsers omit it over plain HTTP. In that case the
 * check uses `Origin`, or `Referer` for a GET.
 */
export function isCrossOriginMutation(method: string, headers: IncomingHttpHeaders, operation = ''): boolean {
  const isReading = method === 'GET' || method === 'HEAD'
  if (isReading && !MUTATING.has(operation)) return false
  const site = headers['sec-fetch-site']
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  const page = headers.origin ?? (isReading ? headers.referer : undefined)
  if (page === undefined) return false
  const origin = URL.parse(page)
  if (origin === null || origin.host === '') return true
  // X-Forwarded-Host is safe to use even without a trusted proxy. A cross-origin page would need CORS permission to set it, and this server
  // never grants that.
  const hosts = [headers.host ?? '', ...String(headers['x-forwarded-host'] ?? '').split(',')]
  return !hosts.some(host => URL.parse(`${origin.protocol}//${host.trim()}`)?.host === origin.host)
}

/** Throws a `BadRequest` with status 403 if a mutating request comes from a page of another origin. */
export function rejectCrossOriginMutation({ method, headers, route }: IncomingRequest): void {
  if (isCrossOriginMutation(method, headers, route?.operation))
    throw new BadRequest(CROSS_ORIGIN_MESSAGE, 403)
}
