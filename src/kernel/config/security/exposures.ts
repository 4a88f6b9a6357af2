import type { Settings } from '../../settings.js'
import { isLoopback } from './addresses.js'
import { httpClientAuth, tlsDemand } from './tls-demand.js'

/** A way around a protection that the configuration asks for. The texts have no full stop at their end. */
export interface Exposure {
  readonly title: string
  readonly meaning: string
  readonly remedy: string
}

/**
 * Combinations in which every setting takes effect, and another port undoes the protection. A firewall may close that port, so they
 * do not stop the start: they are errors in `myelin config check`, and warnings in the log and in the status.
 */
export function exposuresOf(settings: Settings): Exposure[] {
  const isMutual =
    tlsDemand(settings, 'grpc') !== undefined &&
    settings.string('axoniq.axonserver.ssl.client-auth') === 'require'
  return isMutual ? [...openHttpPort(settings), ...openInternalPort(settings)] : []
}

function openHttpPort(settings: Settings): Exposure[] {
  if (!hasPlugin(settings, 'rest') || isLoopback(settings.string('server.address') ?? '')) return []
  const { mode, property } = httpClientAuth(settings)
  const hasHttps = tlsDemand(settings, 'http') !== undefined
  if (hasHttps && mode === 'require') return []
  const hasAccessControl = settings.boolean('axoniq.axonserver.accesscontrol.enabled')
  const isWaived = property === 'server.ssl.client-auth' && mode !== 'require'
  if (hasAccessControl && isWaived) return []
  const steps = [
    ...(hasHttps
      ? []
      : ['security.require-ssl=true with server.ssl.certificate and server.ssl.certificate-private-key']),
    ...(isWaived ? ['server.ssl.client-auth=need'] : [])
  ]
  const waiver = hasAccessControl
    ? '. If tokens and passwords are enough for HTTP, set server.ssl.client-auth=none'
    : ''
  return [
    {
      title: 'The HTTP port is open to callers without a certificate, while gRPC requires one',
      meaning: `${hasAccessControl ? 'Anyone with a token or password' : 'Anyone'} who reaches the HTTP port can read and append events there, bypassing mutual TLS`,
      remedy: `Set ${steps.join(', and ')}, or bind HTTP to this machine with server.address=127.0.0.1${waiver}`
    }
  ]
}

/** With access control, a caller needs the common token. If none is set, the node uses a random one. */
function openInternalPort(settings: Settings): Exposure[] {
  const isClosed =
    !hasPlugin(settings, 'peers') ||
    isLoopback(settings.string('myelin.cluster.bind-address') ?? '') ||
    settings.string('axoniq.axonserver.ssl.internal-client-auth') === 'require' ||
    settings.boolean('axoniq.axonserver.accesscontrol.enabled')
  if (isClosed) return []
  return [
    {
      title: 'The internal port is open to callers without a certificate, while gRPC requires one',
      meaning:
        'Anyone who reaches the internal port can act as a node, and read and append events, bypassing mutual TLS',
      remedy:
        'Set axoniq.axonserver.ssl.internal-client-auth=require, or switch on access control with an internal-token. A single node can bind the port to this machine with myelin.cluster.bind-address=127.0.0.1'
    }
  ]
}

function hasPlugin(settings: Settings, name: string): boolean {
  const plugins = settings.list('myelin.plugins').map(entry => entry.replaceAll(' ', ''))
  const changesDefaults = plugins.some(entry => /^[+-]/.test(entry))
  return changesDefaults ? !plugins.includes(`-${name}`) : plugins.includes(name)
}
