import { promises as dns } from 'node:dns'
import { within } from '../calls/waiting.js'
import type { ConnectionOptions } from './node-connection.js'
import { type Endpoint, mayUseProxy } from './transport.js'

/**
 * Returns an endpoint for each IP address of a name that stands for several nodes, of which a transport would only use the first that accepts a
 * connection. Other names are left to the transport, as are those that a proxy may have to resolve, and those whose lookup fails.
 */
export async function resolveEndpoints(
  address: string,
  options: ConnectionOptions,
  timeoutMs: number
): Promise<Endpoint[]> {
  if (address.startsWith('[') || mayUseProxy(options)) return [{ address }]
  const lookup = dns.lookup(address.split(':')[0]!, { all: true }).catch(() => [])
  const found = (await within(options.client.clock, timeoutMs, lookup)) ?? []
  // One address of each family, as `localhost` has, is one node.
  if (new Set(found.map(({ family }) => family)).size === found.length) return [{ address }]
  return found.map(({ address: ip, family }) => ({ address, ip: family === 6 ? `[${ip}]` : ip }))
}
