import { isIP } from 'node:net'
import ipaddr from 'ipaddr.js'
import type { Settings } from '../../settings.js'

type AddressMatcher = (address: string) => boolean

/** False if forwarded headers are disabled, `unlisted` if they are enabled but no proxy is listed, and otherwise a test for an address. */
export type TrustedProxies = false | 'unlisted' | AddressMatcher

export const TRUST_PROXIES_REMEDY =
  'To trust the headers of a proxy, set server.forward-headers-strategy=native'

/** Reads which proxies may report a client's address, scheme and host. */
export function trustedProxies(settings: Settings): TrustedProxies {
  if ((settings.string('server.forward-headers-strategy') ?? 'none') === 'none') return false
  const lists = [
    settings.string('server.tomcat.remoteip.internal-proxies') ?? '',
    settings.string('server.tomcat.remoteip.trusted-proxies') ?? ''
  ].filter(text => text !== '')
  const matchers = lists.map(parseProxies)
  return lists.length === 0 ? 'unlisted' : address => matchers.some(matches => matches?.(address))
}

/** Parses a list of IP addresses and CIDR ranges, or a regular expression as Tomcat takes it. Returns undefined if the text is neither. */
export function parseProxies(text: string): AddressMatcher | undefined {
  const matches = parseRanges(text) ?? parsePattern(text)
  // The address can be any text from `X-Forwarded-For`. `process` converts an IPv4-mapped address to IPv4.
  return (
    matches && (address => isIP(address) !== 0 && ipaddr.isValid(address) && matches(ipaddr.process(address)))
  )
}

type Address = ipaddr.IPv4 | ipaddr.IPv6

function parseRanges(text: string): ((address: Address) => boolean) | undefined {
  const entries = text.split(',').map(entry => entry.trim())
  const ranges = entries.map(entry =>
    entry.includes('/') ? entry : `${entry}/${isIP(entry) === 4 ? 32 : 128}`
  )
  if (!ranges.every(range => isIP(range.split('/')[0]!) !== 0 && ipaddr.isValidCIDR(range))) return undefined
  const parsed = ranges.map(range => ipaddr.parseCIDR(range))
  return address =>
    parsed.some(([network, bits]) => network.kind() === address.kind() && address.match(network, bits))
}

function parsePattern(text: string): ((address: Address) => boolean) | undefined {
  // Without these checks, a host name or a mistyped range would be a valid pattern that never matches.
  if (!/[\\|*+?[(]/.test(text) || text.includes('/')) return undefined
  try {
    const pattern = new RegExp(`^(?:${new RegExp(text).source})$`, 'i')
    // Patterns for Tomcat spell out IPv6 addresses in full, as Java does.
    return address => pattern.test(address.toString()) || pattern.test(address.toNormalizedString())
  } catch {
    return undefined
  }
}
