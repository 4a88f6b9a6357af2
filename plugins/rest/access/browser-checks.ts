import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { stripIpv6Brackets } from '../../../src/kernel/index.js'
import { BadRequest, type HttpRoute, isReadOnly, type Operation } from '../../../src/wire/index.js'
import type { IncomingRequest } from '../incoming-request.js'

export const CROSS_ORIGIN_MESSAGE =
  'Cross-origin request rejected. If the page does come from this server, a proxy has changed the Host header or removed the Referer header. Configure the proxy to forward the host and port that the browser sends (docs/how-to/run-behind-a-proxy.md).'

/** Reads that need the same protection as a POST. Listing backup files may create a backup, and the timing of a search can leak event data. */
const PROTECTED_READS: readonly Operation[] = [
  'LIST_BACKUP_FILENAMES',
  'LIST_BACKUP_LOGFILES',
  'SEARCH_EVENTS'
]

/**
 * Returns whether a request may come from a page of another origin (CSRF). Browsers attach the user's credentials no matter which page sends
 * the request. The `Sec-Fetch-Site` header identifies such requests, but browsers omit it over plain HTTP. In that case the check uses
 * `Origin`, or `Referer` for a GET. A page can suppress both for a GET, so a browser that sends neither is not believed.
 */
export function mayBeCrossOrigin(method: string, headers: IncomingHttpHeaders): boolean {
  const site = headers['sec-fetch-site']
  if (site !== undefined) return site === 'none' ? isPrefetch(headers) : site !== 'same-origin'
  if (!isGet(method) && headers.origin === undefined) return false
  // A cross-origin page would need CORS permission to set X-Requested-With or X-Forwarded-Host, and this server never grants that.
  if (isGet(method) && headers['x-requested-with'] === 'XMLHttpRequest') return false
  const page = headers.origin ?? headers.referer
  if (page === undefined) return isBrowserWithoutTls(headers)
  const origin = URL.parse(page)
  if (origin === null || origin.host === '') return true
  const hosts = [headers.host ?? '', ...String(headers['x-forwarded-host'] ?? '').split(',')]
  return !hosts.some(host => URL.parse(`${origin.protocol}//${host.trim()}`)?.host === origin.host)
}

/** Throws a `BadRequest` with status 403 if a mutating request may come from a page of another origin. */
export function rejectCrossOriginMutation({ method, headers, route }: IncomingRequest): void {
  const operation = route?.operation ?? 'OPEN'
  // `ADMINISTER_NODE` covers both viewing and changing the node's setup, which only the method tells apart.
  const isReading = isGet(method) && (isReadOnly(operation) || operation === 'ADMINISTER_NODE')
  if ((!isReading || PROTECTED_READS.includes(operation)) && mayBeCrossOrigin(method, headers))
    throw new BadRequest(CROSS_ORIGIN_MESSAGE, 403)
}

/**
 * Throws a `BadRequest` with status 403 if a page of another origin evidently fetches or embeds a response. The page could not read it, but
 * it could time it, or hold event streams open. Links from other sites still work.
 */
export function rejectCrossOriginRead({ method, headers, route }: IncomingRequest): void {
  const isLink =
    headers['sec-fetch-mode'] === 'navigate' &&
    (headers['sec-fetch-dest'] ?? 'document') === 'document' &&
    !isPrefetch(headers)
  // The dashboard's script is requested with an Origin, which does not match behind a proxy that changes the Host header.
  const isEvident = 'sec-fetch-site' in headers || ('origin' in headers && !isPartOfPage(route))
  if (isEvident && !isLink && mayBeCrossOrigin(method, headers))
    throw new BadRequest(CROSS_ORIGIN_MESSAGE, 403)
}

/** Returns whether a route is a step of a login, or a file that a page loads. */
export function isPartOfPage(route: HttpRoute | undefined): boolean {
  return route?.operation === 'OPEN' && ['Access control', 'Pages'].includes(route.description?.group ?? '')
}

/** Keep pages of other origins from framing a response, and from loading it as a script, a style or an image. */
export const ISOLATION_HEADERS = {
  'Cross-Origin-Resource-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY'
}

/** Names that cannot be publicly registered: those without a dot, and those in private domains. Kubernetes uses `*.svc`. */
const PRIVATE_NAME = /^[^.]*$|\.(local|internal|home\.arpa|svc)$/

/**
 * Throws if a browser addresses this node by a host name that an attacker could own. The attacker could serve a page under that name and
 * then point the name at this node (DNS rebinding). The browser would treat the page and this node as one origin, so only the `Host` header
 * reveals the attack.
 *
 * @param allowedHosts Host names without a port. `*.example.com` allows every name in that domain, and `*` allows any name.
 * @param isLoopbackOnly Whether the port is closed to the local network. Its machines can claim private names, which are then refused too.
 */
export function checkHostHeader(
  headers: IncomingHttpHeaders,
  allowedHosts: readonly string[],
  isLoopbackOnly: boolean
): void {
  if (!isBrowserWithoutTls(headers)) return
  // Ignore X-Forwarded-Host, because the attacker's page can set it.
  const name = normalizeHost(headers.host ?? '')
  if (isIP(stripIpv6Brackets(name)) !== 0 || (!isLoopbackOnly && PRIVATE_NAME.test(name))) return
  const matches = (allowed: string) =>
    allowed.startsWith('*') ? name.endsWith(allowed.slice(1)) : name === allowed
  if (['localhost', '*.localhost', ...allowedHosts].map(normalizeHost).some(matches)) return
  throw new BadRequest(
    `This node serves browsers that have not logged in only under known host names. If ${name} is a name of this node or its proxy, add it to myelin.http.allowed-hosts. HTTPS and IP addresses always work (docs/how-to/run-behind-a-proxy.md).`,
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

/** Chromium sends what a page's speculation rules name with `Sec-Fetch-Site: none`, as if the user had typed the address. */
function isPrefetch(headers: IncomingHttpHeaders): boolean {
  return 'sec-purpose' in headers
}

function isGet(method: string): boolean {
  return method === 'GET' || method === 'HEAD'
}

function normalizeHost(host: string): string {
  return host.toLowerCase().replace(/\.?(:\d+)?$/, '')
}
