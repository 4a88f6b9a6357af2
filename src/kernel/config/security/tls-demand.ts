import type { Settings } from '../../settings.js'
import type { PropertyName } from '../property-table.js'

/** The ports for clients, for other nodes, for HTTP, and for the actuator if it has an HTTP port of its own. */
export type TlsPort = 'grpc' | 'internal' | 'http' | 'actuator'

/** The property that asks for TLS on a port; undefined: none does. */
export function tlsDemand(settings: Settings, port: TlsPort): string | undefined {
  const isOn = (name: PropertyName) => settings.isSet(name) && settings.boolean(name)
  if (port === 'grpc' || port === 'internal')
    return (['axoniq.axonserver.ssl.enabled'] as const).find(name => settings.boolean(name))
  const demand = (['security.require-ssl', 'server.ssl.enabled'] as const).find(isOn)
  if (demand !== undefined || settings.isSet('server.ssl.enabled')) return demand
  return (['server.ssl.key-store', 'server.ssl.certificate'] as const).find(name => settings.isSet(name))
}

const CLIENT_AUTH = { none: 'none', want: 'optional', need: 'require' } as const

/** Whether HTTPS asks clients for a certificate, and the property that says so. */
export function httpClientAuth(settings: Settings): {
  readonly mode: 'none' | 'optional' | 'require'
  readonly property: PropertyName
} {
  const own = settings.string('server.ssl.client-auth') as keyof typeof CLIENT_AUTH | undefined
  if (own !== undefined) return { mode: CLIENT_AUTH[own], property: 'server.ssl.client-auth' }
  const property = 'axoniq.axonserver.ssl.client-auth'
  return { mode: settings.string(property) as 'none' | 'optional' | 'require', property }
}

/** Whether a list of TLS versions leaves out TLS 1.2, the oldest that this server speaks. */
export function excludesTls12(value: string): boolean {
  return value !== '' && !value.split(',').some(name => /^(TLS|all|TLSv1\.2)$/i.test(name.trim()))
}

export const ENABLE_GRPC_TLS = 'Set axoniq.axonserver.ssl.enabled=true, with a certificate and its key'
export const ENABLE_HTTPS =
  'Set security.require-ssl=true, with server.ssl.certificate and server.ssl.certificate-private-key'
