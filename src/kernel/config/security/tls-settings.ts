import type { Settings } from '../../settings.js'
import type { PropertyName } from '../property-table.js'

/** A port that can use TLS: the client port, the internal port, the HTTP port, or the actuator's separate HTTP port. */
export type TlsPort = 'grpc' | 'internal' | 'http' | 'actuator'

/** Returns the name of the property that enables TLS on a port, or undefined if TLS is disabled there. */
export function findTlsEnablingProperty(settings: Settings, port: TlsPort): string | undefined {
  const isOn = (name: PropertyName) => settings.isSet(name) && settings.boolean(name)
  if (port === 'grpc' || port === 'internal')
    return (['axoniq.axonserver.ssl.enabled'] as const).find(name => settings.boolean(name))
  const demand = (['security.require-ssl', 'server.ssl.enabled'] as const).find(isOn)
  if (demand !== undefined || settings.isSet('server.ssl.enabled')) return demand
  return (['server.ssl.key-store', 'server.ssl.certificate'] as const).find(name => settings.isSet(name))
}

const CLIENT_AUTH = { none: 'none', want: 'optional', need: 'require' } as const

/** Returns the client certificate mode of HTTPS, and the property that determines it. */
export function httpClientAuth(settings: Settings): {
  readonly mode: 'none' | 'optional' | 'require'
  readonly property: PropertyName
} {
  const own = settings.string('server.ssl.client-auth') as keyof typeof CLIENT_AUTH | undefined
  if (own !== undefined) return { mode: CLIENT_AUTH[own], property: 'server.ssl.client-auth' }
  const property = 'axoniq.axonserver.ssl.client-auth'
  return { mode: settings.string(property) as 'none' | 'optional' | 'require', property }
}

/** Returns whether a list of TLS versions excludes TLS 1.2, the oldest version that Myelin supports. */
export function excludesTls12(value: string): boolean {
  return value !== '' && !value.split(',').some(name => /^(TLS|all|TLSv1\.2)$/i.test(name.trim()))
}

export const ENABLE_GRPC_TLS_REMEDY =
  'Set axoniq.axonserver.ssl.enabled=true, along with a certificate and its key'
export const ENABLE_HTTPS_REMEDY =
  'Set security.require-ssl=true, with server.ssl.certificate and server.ssl.certificate-private-key'
