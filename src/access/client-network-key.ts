import ipaddr from 'ipaddr.js'

/**
 * Returns the rate-limiting key for a client address. For IPv4 it is the address itself. For IPv6 it is the /64 prefix, because one host
 * usually controls a whole /64. IPv4-mapped addresses count as IPv4. Zone ids are ignored, and so is the port that some proxies add to
 * `X-Forwarded-For`. Any other text is returned unchanged.
 */
export function clientNetworkKey(withPort: string): string {
  const address = withPort.replace(/^([\d.]+):\d+$|^\[(.+)\](?::\d+)?$/, '$1$2')
  const withoutZone = address.split('%')[0]!
  if (!ipaddr.IPv6.isValid(withoutZone)) return address
  const ip = ipaddr.IPv6.parse(withoutZone)
  if (ip.isIPv4MappedAddress()) return ip.toIPv4Address().toString()
  return `${ip.toNormalizedString().split(':', 4).join(':')}::/64`
}
