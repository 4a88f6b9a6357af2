import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { stripIpv6Brackets } from '../../../src/kernel/index.js'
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

/** Domains in which names cannot be publicly registered. Kubernetes uses `*.svc`. */
const PRIVATE_DOMAINS = ['*.localhost', '*.local', '*.internal', '*.home.arpa', '*.svc']

/**
 * Throws if a browser addresses this node by a host name that an attacker could own. The attacker could serve a page under that name and
 * then point the name at this node (DNS rebinding). The browser would treat the page and this node as one origin, so only the `Host` header
 * reveals the attack.
 *
 * @param allowedHosts Host names without a port. `*.example.com` allows every name in that domain, and `*` allows any name.
 */
export function checkHostHeader(headers: IncomingHttpHeaders, allowedHosts: readonly string[]): void {
  if (!isBrowserWithoutTls(headers)) return
  // Ignore X-Forwarded-Host, because the attacker's page can set it.
  const name = normalizeHost(headers.host ?? '')
  if (!name.includes('.') || isIP(stripIpv6Brackets(name)) !== 0) return
  const matches = (allowed: string) =>
    allowed.startsWith('*') ? name.endsWith(allowed.slice(1)) : name === allowed
  if ([...PRIVATE_DOMAINS, ...allowedHosts].map(normalizeHost).some(matches)) return
  throw new BadRequest(
    `Access control is disabled, so this node accepts browser requests only for known host names. If ${name} is a name of this node or its proxy, add it to myelin.http.allowed-hosts. HTTPS and IP addresses always work (docs/how-to/run-behind-a-proxy.md).`,
    403
  )
}

/**
 * Detects a browser that uses plain HTTP: it sends `Accept-Language` but not `Sec-Fetch-Mode`. A page cannot fake either condition,
 * although it can change `User-Agent` and hide `Referer`. Browsers send `Sec-Fetch-Mode` only to localhost and over HTTPS, where the
 * certificate authenticates the host name. Node's `fetch` sends both headers, so it is not mistaken for a browser.
 */
function isBrowserWithoutTls(headers: IncomingHttpHeaders): boolean {
  return (
    headers['sec-fetch-mode'] === undefined && (headers['accept-language'] ?? headers.origin) !== undefined
  )
}

function normalizeHost(host: string): string {
  return host.toLowerCase().replace(/\.?(:\d+)?$/, '')
}
