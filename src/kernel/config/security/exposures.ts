import { isLoopback } from '../../address.js'
import { hasPlugin } from '../../loader/default-plugins.js'
import type { Settings } from '../../settings.js'
import { isEndpointAvailable } from './actuator-access.js'
import { findTlsEnablingProperty, httpClientAuth, type TlsPort } from './tls-settings.js'

/** A way to bypass a protection that the configuration enables. The strings have no trailing period. */
export interface MtlsBypass {
  readonly title: string
  readonly meaning: string
  readonly remedy: string
}

/**
 * Finds ports on which callers can bypass mutual TLS, even though all settings are valid and in effect. An exposure does not prevent
 * startup, because a firewall may block the port. `myelin config check` reports it as an error; the log and `myelin status` only warn.
 */
export function findMtlsBypasses(settings: Settings): MtlsBypass[] {
  const isMutual =
    findTlsEnablingProperty(settings, 'grpc') !== undefined &&
    settings.string('axoniq.axonserver.ssl.client-auth') === 'require'
  return [
    ...(isMutual ? [...openHttpPort(settings), ...openInternalPort(settings)] : openGrpcPort(settings)),
    ...openActuatorPort(settings)
  ]
}

/** Names the ports on which anyone on the network has access, because neither access control nor mutual TLS protects them. */
export function findUnauthenticatedPorts(settings: Settings): string[] {
  if (settings.boolean('axoniq.axonserver.accesscontrol.enabled')) return []
  const isOpen = (port: TlsPort, address: string | undefined, clientAuth: string | undefined) =>
    !isLoopback(address ?? '') && !(findTlsEnablingProperty(settings, port) && clientAuth === 'require')
  const ssl = 'axoniq.axonserver.ssl'
  const ports = {
    gRPC:
      hasPlugin(settings, 'grpc') &&
      isOpen('grpc', settings.string('myelin.grpc.bind-address'), settings.string(`${ssl}.client-auth`)),
    HTTP:
      hasPlugin(settings, 'rest') &&
      isOpen('http', settings.string('server.address'), httpClientAuth(settings).mode),
    internal:
      hasPlugin(settings, 'peers') &&
      isOpen(
        'internal',
        settings.string('myelin.cluster.bind-address'),
        settings.string(`${ssl}.internal-client-auth`)
      ),
    management: hasPlugin(settings, 'rest') && exposesAdministrativeActuator(settings)
  }
  return Object.entries(ports).flatMap(([name, isExposed]) => (isExposed ? [name] : []))
}

/** Returns whether the actuator has a port of its own, on which it serves `env` or `loggers` to the network. */
function exposesAdministrativeActuator(settings: Settings): boolean {
  const address = settings.string('management.server.address') || settings.string('server.address')
  return (
    settings.number('management.server.port') !== settings.number('server.port') &&
    !isLoopback(address ?? '') &&
    ['env', 'loggers'].some(endpoint => isEndpointAvailable(settings, endpoint))
  )
}

/** Returns whether client certificates are all that protects the HTTP port. */
function reliesOnHttpCertificates(settings: Settings): boolean {
  return (
    hasPlugin(settings, 'rest') &&
    findTlsEnablingProperty(settings, 'http') !== undefined &&
    httpClientAuth(settings).mode === 'require' &&
    !settings.boolean('axoniq.axonserver.accesscontrol.enabled')
  )
}

function openGrpcPort(settings: Settings): MtlsBypass[] {
  if (!reliesOnHttpCertificates(settings)) return []
  if (isLoopback(settings.string('myelin.grpc.bind-address') ?? '')) return openInternalPort(settings)
  return [
    {
      title: 'The gRPC port accepts clients without a certificate, although the HTTP port requires one',
      meaning:
        'Anyone who can reach the gRPC port can read and append events and administer the cluster, bypassing mutual TLS',
      remedy:
        'Set axoniq.axonserver.ssl.enabled=true and axoniq.axonserver.ssl.client-auth=require, or enable access control'
    }
  ]
}

/** A separate actuator port never requests a certificate, so only access control can protect its administrative endpoints. */
function openActuatorPort(settings: Settings): MtlsBypass[] {
  if (!reliesOnHttpCertificates(settings) || !exposesAdministrativeActuator(settings)) return []
  return [
    {
      title:
        'The actuator port serves env and loggers to clients without a certificate, although the HTTP port requires one',
      meaning: 'Anyone who can reach the actuator port can read the configuration or change the log levels',
      remedy: 'Set management.endpoints.web.exposure.exclude=env,loggers, or enable access control'
    }
  ]
}

function openHttpPort(settings: Settings): MtlsBypass[] {
  if (!hasPlugin(settings, 'rest') || isLoopback(settings.string('server.address') ?? '')) return []
  const { mode, property } = httpClientAuth(settings)
  const hasHttps = findTlsEnablingProperty(settings, 'http') !== undefined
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
    ? '. If tokens and passwords are sufficient for HTTP, set server.ssl.client-auth=none'
    : ''
  return [
    {
      title: 'The HTTP port accepts clients without a certificate, although the gRPC port requires one',
      meaning: `${hasAccessControl ? 'Anyone with a token or password' : 'Anyone'} who can reach the HTTP port can read and append events, bypassing mutual TLS`,
      remedy: `Set ${steps.join(', and ')}, or restrict HTTP to this machine with server.address=127.0.0.1${waiver}`
    }
  ]
}

/** Access control also protects the internal port: peers need the internal token, and a random one is used if none is set. */
function openInternalPort(settings: Settings): MtlsBypass[] {
  const isClosed =
    !hasPlugin(settings, 'peers') ||
    isLoopback(settings.string('myelin.cluster.bind-address') ?? '') ||
    settings.string('axoniq.axonserver.ssl.internal-client-auth') === 'require' ||
    settings.boolean('axoniq.axonserver.accesscontrol.enabled')
  if (isClosed) return []
  return [
    {
      title: 'The internal port accepts peers without a certificate, although the client port requires one',
      meaning:
        'Anyone who can reach the internal port can impersonate a node and read and append events, bypassing mutual TLS',
      remedy:
        'Set axoniq.axonserver.ssl.internal-client-auth=require, or enable access control with an internal-token. On a single node, you can restrict the port to this machine with myelin.cluster.bind-address=127.0.0.1'
    }
  ]
}
