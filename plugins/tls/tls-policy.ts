import { getCiphers } from 'node:tls'
import type { Settings } from '../../src/kernel/index.js'

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const
type Version = (typeof VERSIONS)[number]

/** The TLS versions and cipher suites that a port accepts. */
export interface TlsPolicy {
  readonly minVersion: Version
  readonly maxVersion: Version
  /** Colon-separated OpenSSL names. If omitted, the Node.js defaults apply. */
  readonly ciphers?: string
  readonly warnings: readonly string[]
}

/** Versions that are never offered, even if they are configured. */
const OBSOLETE_VERSION = /^(SSL(v[23](Hello)?)?|TLSv1(\.[01])?)$/i
/** Authenticated suites with a strong cipher. A configured list can narrow the Node.js defaults but never widen them. */
const STRONG_SUITE = /^(TLS_(AES_\d+_GCM|CHACHA20)_|(ECDHE-(RSA|ECDSA)-)?(AES|CHACHA20))/

/** Reads `enabled-protocols` and `ciphers` under the prefix. Throws if they are invalid or leave no usable cipher suite. */
export function tlsPolicy(settings: Settings, prefix: 'axoniq.axonserver.ssl' | 'server.ssl'): TlsPolicy {
  const warnings: string[] = []
  const isSingle = prefix === 'server.ssl' && settings.list('server.ssl.enabled-protocols').length === 0
  const versionsProperty = isSingle ? 'server.ssl.protocol' : (`${prefix}.enabled-protocols` as const)
  const named = isSingle ? [settings.string(versionsProperty) || 'TLS'] : settings.list(versionsProperty)
  const listed = versionsOf(named, versionsProperty, warnings)
  // `protocol` gives the minimum version, whereas `enabled-protocols` lists every version.
  const allowed = isSingle ? VERSIONS.slice(VERSIONS.indexOf(listed[0]!)) : listed
  const suites = suitesOf(settings.list(`${prefix}.ciphers`), `${prefix}.ciphers`, warnings)
  // Disable each TLS version that has no suite in the list, because OpenSSL would fall back to its default suites for it.
  const versions = allowed.filter(version => suites?.some(suite => versionOf(suite) === version) ?? true)
  const [minVersion] = versions
  if (minVersion === undefined)
    throw new Error(
      `${prefix}.ciphers contains no cipher suite that this server supports for ${allowed.join(' or ')}. Add one, such as TLS_AES_256_GCM_SHA384 for TLSv1.3 or TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 for TLSv1.2`
    )
  return { minVersion, maxVersion: versions.at(-1)!, ...(suites && { ciphers: suites.join(':') }), warnings }
}

/** Returns the enabled versions, oldest first. The list is never empty. */
function versionsOf(names: readonly string[], property: string, warnings: string[]): readonly Version[] {
  const means = (name: string, version: Version) =>
    ['tls', 'all', version.toLowerCase()].includes(name.toLowerCase())
  for (const name of names.filter(name => !VERSIONS.some(version => means(name, version)))) {
    if (!OBSOLETE_VERSION.test(name))
      throw new Error(`${property} contains "${name}", which is not a TLS version. Use TLSv1.2 or TLSv1.3`)
    warnings.push(`${property} contains ${name}, which is obsolete and ignored. Remove it`)
  }
  const versions = VERSIONS.filter(version => names.some(name => means(name, version)))
  return versions.length > 0 ? versions : VERSIONS
}

/** Returns the OpenSSL names of the listed suites that this server supports, or undefined if the list is empty. */
function suitesOf(list: readonly string[], property: string, warnings: string[]): string[] | undefined {
  if (list.length === 0) return undefined
  const available = new Set(getCiphers())
  return list
    .flatMap(item => item.split(':'))
    .flatMap(name => {
      if (!/^\w[\w-]*$/.test(name))
        throw new Error(
          `${property} contains "${name}", but OpenSSL expressions are not supported. List the cipher suites by name`
        )
      const suite = openSslName(name.toUpperCase())
      if (STRONG_SUITE.test(suite) && available.has(suite.toLowerCase())) return [suite]
      warnings.push(`${property} contains ${name}, which this server does not support. Remove it`)
      return []
    })
}

/** Converts a cipher suite's IANA name to its OpenSSL name, such as `ECDHE-RSA-AES128-GCM-SHA256`. TLS 1.3 names are unchanged. */
function openSslName(name: string): string {
  if (!name.includes('_WITH_')) return name
  return name
    .replace(/^TLS_(RSA_WITH_)?/, '')
    .replace(/WITH_|CBC_/g, '')
    .replace(/AES_(\d+)/, 'AES$1')
    .replace('POLY1305_SHA256', 'POLY1305')
    .replaceAll('_', '-')
}

function versionOf(suite: string): Version {
  return suite.startsWith('TLS_') ? 'TLSv1.3' : 'TLSv1.2'
}
