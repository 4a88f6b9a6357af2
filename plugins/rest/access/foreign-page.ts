import type { FastifyRequest } from 'fastify'
import { BadRequest } from '../parameters.js'

export const FOREIGN_PAGE =
  'A page of another server has sent this request: it is refused. If the page is from this server, a proxy has changed the header Host: let it pass on the host and port that the browser sends (docs/proxies.md).'

/** GETs that count as changes: they move a leader, make a backup, or start a search, whose duration can reveal events. */
const CHANGING: ReadonlySet<string> = new Set(['RAFT_STEPDOWN', 'CREATE_CONTROLDB_BACKUP', 'SEARCH_EVENTS'])

/**
 * Whether a page of another server has sent a request for a change (CSRF). A browser adds the login of the user to requests from any
 * page. It names the origin of a request in `Sec-Fetch-Site` (Fetch Metadata), but over plain HTTP only in `Origin`, or for a GET in `Referer`.
 */
export function isForeignPage({ method, headers, routeOptions }: FastifyRequest): boolean {
  const isReading = method === 'GET' || method === 'HEAD'
  if (isReading && !CHANGING.has(routeOptions.config?.operation ?? '')) return false
  const site = headers['sec-fetch-site']
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  const page = headers.origin ?? (isReading ? headers.referer : undefined)
  if (page === undefined) return false
  const origin = URL.parse(page)
  if (origin === null || origin.host === '') return true
  // X-Forwarded-Host needs no trusted proxy: a foreign page can add a header only if the server permits it (CORS), and this one never does.
  const hosts = [headers.host ?? '', ...String(headers['x-forwarded-host'] ?? '').split(',')]
  return !hosts.some(host => URL.parse(`${origin.protocol}//${host.trim()}`)?.host === origin.host)
}

/** Throws if a page of another server has sent a request for a change. */
export function refuseForeignPage(request: FastifyRequest): void {
  if (isForeignPage(request)) throw new BadRequest(FOREIGN_PAGE, 403)
}
