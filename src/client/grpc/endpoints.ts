import { promises as dns } from 'node:dns'
import { within } from '../calls/waiting.js'
import type { ConnectionOptions, Endpoint } from './node-connection.js'

/**
 * Returns an endpoint for each IP address of a name that stands for several nodes, of which grpc-js would only use the first that accepts a
 * connection. Other names are left to grpc-js, as are those that a proxy may have to resolve, and those whose lookup fails.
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

function mayUseProxy({ proxy, channelOptions }: ConnectionOptions): boolean {
  if (channelOptions['grpc.enable_http_proxy'] === 0) return proxy !== undefined
  return ['grpc_proxy', 'https_proxy', 'http_proxy'].some(name => process.env[name])
}
