import { hostname } from 'node:os'
import {
  findUnauthenticatedPorts,
  formatList,
  isSameHost,
  isWildcard,
  type Logger,
  localHostOf,
  lookupAddresses,
  nodeIdentity,
  type Settings
} from '../kernel/index.js'

/**
 * Warns if anyone on the network has full access to the node. This is not a configuration warning, which would prevent startup in strict
 * mode: it describes the defaults, and a firewall may protect the ports.
 */
export function warnIfUnauthenticated(settings: Settings, log: Logger): void {
  const ports = findUnauthenticatedPorts(settings)
  if (ports.length === 0) return
  log.warn(
    `This node is reachable from the network without access control: anyone who can connect to its ${formatList(ports)} port${ports.length > 1 ? 's' : ''} is an administrator. Set axoniq.axonserver.accesscontrol.enabled=true, or listen on this machine only with myelin.bind-address=127.0.0.1`
  )
}

/** Warns if the host that the node advertises for a port does not lead to the port's bind address. It only warns, because a proxy may. */
export async function warnIfAdvertisedHostIsClosed(settings: Settings, log: Logger): Promise<void> {
  const { advertisedHost, internalAdvertisedHost } = nodeIdentity(settings, hostname())
  for (const [callers, host, hostProperty, bindAddress = ''] of [
    ['clients', advertisedHost, 'hostname', settings.string('myelin.grpc.bind-address')],
    [
      'other nodes',
      internalAdvertisedHost,
      'internal-hostname',
      settings.string('myelin.cluster.bind-address')
    ]
  ] as const) {
    if (isWildcard(bindAddress)) continue
    const [advertised, bound] = await Promise.all([addressesOf(host), addressesOf(localHostOf(bindAddress))])
    // A name that does not resolve here may still resolve for the callers.
    if (advertised.length === 0 || advertised.some(one => bound.some(other => isSameHost(one, other))))
      continue
    log.warn(
      `This node directs ${callers} to ${host} (${advertised.join(', ')}), but their port listens only on ${bindAddress}. Unless a proxy forwards the connections, set axoniq.axonserver.${hostProperty} to a name of that address`
    )
  }
}

async function addressesOf(host: string): Promise<string[]> {
  return (await lookupAddresses(host).catch(() => [])).map(({ address }) => address)
}
