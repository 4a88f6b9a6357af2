import { statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import {
  findUnauthenticatedPorts,
  formatList,
  isSameHost,
  isWildcard,
  type KernelInfo,
  type Logger,
  localHostOf,
  lookupAddresses,
  nodeIdentity,
  type Settings
} from '../kernel/index.js'
import { OTHERS } from './server-process.js'

/** Prints or logs the one-line startup banner. It is not printed when standard output must contain only JSON records. */
export function writeBanner(
  info: KernelInfo,
  settings: Settings,
  log: Logger,
  print: (text: string) => void
): void {
  const text = `${info.product} ${info.version}, event store and message router (Node ${process.versions.node}, pid ${process.pid})`
  const mode = settings.string('spring.main.banner-mode')
  if (mode === 'log') log.info(text)
  else if (mode === 'console' && settings.string('logging.format') !== 'json') print(`${text}\n`)
}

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

/** Warns if an earlier version or a restore left the data world-accessible. It only warns, because other programs may need the access. */
export function warnIfDataIsWorldReadable(directory: string, log: Logger): void {
  const isOpen = (path: string) => ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & OTHERS) !== 0
  if (process.platform === 'win32' || !isOpen(directory) || !isOpen(join(directory, 'state'))) return
  log.warn(
    { directory },
    'data is readable by other users on this machine; run chmod -R o-rwx on the state, event and journal directories'
  )
}

async function addressesOf(host: string): Promise<string[]> {
  return (await lookupAddresses(host).catch(() => [])).map(({ address }) => address)
}
