import { isIPv6, SocketAddress } from 'node:net'

const PORT_MAX = 65_535
const HOST_NAME = /^[\p{L}\p{N}_-]+(\.[\p{L}\p{N}_-]+)*\.?$/u

/** The forms that `parseAddress` reads, for messages. */
export const ADDRESS_FORMS = 'host, host:port or [IPv6 address]:port'

/**
 * Reads a host with or without a port. The host of the result has no brackets. Undefined: the text is no address. A text that is an
 * IPv6 address as a whole, such as `fd00::1:8224`, has no port.
 */
export function parseAddress(text: string): { readonly host: string; readonly port?: number } | undefined {
  if (isHost(bareHost(text))) return { host: bareHost(text) }
  const [, written = '', digits] = /^(.+):(\d+)$/.exec(text) ?? []
  const [host, port] = [bareHost(written), Number(digits)]
  return isHost(host) && port >= 1 && port <= PORT_MAX ? { host, port } : undefined
}

/** `host:port`, with an IPv6 address in brackets. */
export function formatAddress(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`
}

/** The host as sockets want it: an IPv6 address loses its brackets. */
export function bareHost(host: string): string {
  const [, inside = ''] = /^\[(.*)\]$/.exec(host) ?? []
  return isIPv6(inside) ? inside : host
}

/** One spelling for each host, as certificates have it: a name in lower case without a trailing dot, an IPv6 address as in RFC 5952. */
export function canonicalHost(host: string): string {
  const bare = bareHost(host)
  if (isIPv6(bare)) return new SocketAddress({ address: bare.replace(/%.*/, ''), family: 'ipv6' }).address
  return bare.toLowerCase().replace(/\.$/, '')
}

/** Whether two texts spell the same name or address. Resolves no names. */
export function isSameHost(one: string, other: string): boolean {
  return canonicalHost(one) === canonicalHost(other)
}

function isHost(text: string): boolean {
  return isIPv6(text) || HOST_NAME.test(text)
}

/** The host to listen on, from the value of a property. Undefined: all addresses. */
export function bindAddress(written: string | undefined): string | undefined {
  return written ? bareHost(written).replace(/\.$/, '') : undefined
}
