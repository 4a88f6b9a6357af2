import type { IncomingHttpHeaders } from 'node:http'
import { BadRequest } from '../../../src/wire/index.js'
import type { IncomingRequest } from '../incoming-request.js'

export const CROSS_ORIGIN_MESSAGE =
  'Cross-origin request rejected. If the page does come from this server, a proxy has changed the Host header: configure it to forward the host and port that the browser sends (docs/how-to/run-behind-a-proxy.md).'

/** GETs that count as mutations: they transfer leadership, create a backup, or start a search, whose timing can reveal events. */
const MUTATING: ReadonlySet<string> = new Set(['RAFT_STEPDOWN', 'CREATE_CONTROLDB_BACKUP', 'SEARCH_EVENTS'])

/**
 * Returns whether a mutating request comes from a page of another origin (CSRF). Browsers attach the user's login to requests from any
 * page. They report the origin in `Sec-Fetch-Site` (Fetch Metadata), but over plain HTTP only in `Origin`, or for a GET in `Referer`.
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
  // X-Forwarded-Host needs no trusted proxy: a cross-origin page can add a header only if the server permits it (CORS), and this one never does.
  const hosts = [headers.host ?? '', ...String(headers['x-forwarded-host'] ?? '').split(',')]
  return !hosts.some(host => URL.parse(`${origin.protocol}//${host.trim()}`)?.host === origin.host)
}

/** Throws a `BadRequest` with status 403 if a mutating request comes from a page of another origin. */
export function rejectCrossOriginMutation({ method, headers, route }: IncomingRequest): void {
  if (isCrossOriginMutation(method, headers, route?.operation))
    throw new BadRequest(CROSS_ORIGIN_MESSAGE, 403)
}
