import { type LookupAddress, lookup } from 'node:dns'
import { isIPv6, type LookupFunction, SocketAddress } from 'node:net'

const PORT_MAX = 65_535
const HOST_NAME = /^[\p{L}\p{N}_-]+(\.[\p{L}\p{N}_-]+)*\.?$/u

/** The formats that `parseAddress` accepts, for use in error messages. */
export const ADDRESS_FORMATS = 'host, host:port or [IPv6 address]:port'

/**
 * Parses a host with an optional port, and strips the brackets from an IPv6 host. Returns undefined if the text is not a valid address.
 * If the whole text is a valid IPv6 address, such as `fd00::1:8224`, its last group is not treated as a port.
 */
export function parseAddress(text: string): { readonly host: string; readonly port?: number } | undefined {
  if (isHost(stripIpv6Brackets(text))) return { host: stripIpv6Brackets(text) }
  const [, written = '', digits] = /^(.+):(\d+)$/.exec(text) ?? []
  const [host, port] = [stripIpv6Brackets(written), Number(digits)]
  return isHost(host) && port >= 1 && port <= PORT_MAX ? { host, port } : undefined
}

/** Formats an address as `host:port`, enclosing an IPv6 host in brackets. */
export function formatAddress(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`
}

/** Strips the brackets from an IPv6 address, as the socket APIs require. Returns any other host unchanged. */
export function stripIpv6Brackets(host: string): string {
  const [, inside = ''] = /^\[(.*)\]$/.exec(host) ?? []
  return isIPv6(inside) ? inside : host
}

/** Normalizes a host to the form used in certificates: a lowercase name without a trailing dot, or an RFC 5952 IPv6 address. */
export function canonicalHost(host: string): string {
  const bare = stripIpv6Brackets(host)
  if (isIPv6(bare)) return new SocketAddress({ address: bare.replace(/%.*/, ''), family: 'ipv6' }).address
  return bare.toLowerCase().replace(/\.$/, '')
}

/** Returns whether two hosts are equal after normalization. Performs no DNS lookup. */
export function isSameHost(one: string, other: string): boolean {
  return canonicalHost(one) === canonicalHost(other)
}

function isHost(text: string): boolean {
  return isIPv6(text) || HOST_NAME.test(text)
}

/** Converts a property value to the host to listen on. Returns undefined, meaning all interfaces, if the value is empty, unset or `*`. */
export function parseBindAddress(written: string | undefined): string | undefined {
  return written && written !== '*' ? stripIpv6Brackets(written).replace(/\.$/, '') : undefined
}

/** Returns the host at which a program on this machine reaches a port with this bind address. */
export function localHostOf(bindAddress: string | undefined): string {
  return isWildcard(bindAddress ?? '') ? '127.0.0.1' : parseBindAddress(bindAddress)!
}

/** Returns whether a bind address is reachable only from this machine. */
export function isLoopback(address: string): boolean {
  return /^(localhost\.?|127(\.\d+){3}|\[?[0:]*::?0*1\]?)$/i.test(address)
}

/** Returns whether a bind address means all interfaces. */
export function isWildcard(address: string): boolean {
  return /^(|\*|0\.0\.0\.0|\[?[0:]+\]?)$/.test(address)
}

/**
 * Resolves a host name, for use as the `lookup` option of a socket. If a name with a trailing dot is not found, retries without the dot,
 * because glibc does not match such names in /etc/hosts.
 */
export const lookupHost: LookupFunction = (host, options, done) => {
  lookup(host, options, (error, address, family) => {
    if (error !== null && /.\.$/.test(host)) lookup(host.slice(0, -1), options, done)
    else done(error, address, family)
  })
}

/** Resolves a host to all of its addresses with `lookupHost`. Rejects if there are none. */
export function lookupAddresses(host: string): Promise<readonly LookupAddress[]> {
  return new Promise((resolve, reject) => {
    lookupHost(host, { all: true }, (error, found) =>
      error ? reject(error) : resolve(found as LookupAddress[])
    )
  })
}
