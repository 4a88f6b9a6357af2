import { getCiphers } from 'node:tls'
import type { Settings } from '../../src/kernel/index.js'

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const
type Version = (typeof VERSIONS)[number]

/** The TLS versions and cipher suites that a port accepts. */
export interface TlsPolicy {
  readonly minVersion: Version
  readonly maxVersion: Version
  /** OpenSSL names, joined with colons. Absent: the defaults of Node.js. */
  readonly ciphers?: string
  readonly warnings: readonly string[]
}

/** Versions that are never offered, also when a list names them. */
const OBSOLETE_VERSION = /^(SSL(v[23](Hello)?)?|TLSv1(\.[01])?)$/i
/** Suites with authentication and a sound cipher. A list can narrow the defaults of Node.js, and never widen them. */
const SOUND_SUITE = /^(TLS_(AES_\d+_GCM|CHACHA20)_|(ECDHE-(RSA|ECDSA)-)?(AES|CHACHA20))/

/** Reads `enabled-protocols` and `ciphers` below the prefix. Throws if they cannot be read, or leave nothing to connect with. */
export function tlsPolicy(settings: Settings, prefix: 'axoniq.axonserver.ssl' | 'server.ssl'): TlsPolicy {
  const warnings: string[] = []
  const isSingle = prefix === 'server.ssl' && settings.list('server.ssl.enabled-protocols').length === 0
  const versionsProperty = isSingle ? 'server.ssl.protocol' : (`${prefix}.enabled-protocols` as const)
  const named = isSingle ? [settings.string(versionsProperty) || 'TLS'] : settings.list(versionsProperty)
  const listed = versionsOf(named, versionsProperty, warnings)
  // `protocol` names the oldest version, where `enabled-protocols` names all.
  const allowed = isSingle ? VERSIONS.slice(VERSIONS.indexOf(listed[0]!)) : listed
  const suites = suitesOf(settings.list(`${prefix}.ciphers`), `${prefix}.ciphers`, warnings)
  // OpenSSL would use its default suites for a version of which the list names none.
  const versions = allowed.filter(version => suites?.some(suite => versionOf(suite) === version) ?? true)
  const [minVersion] = versions
  if (minVersion === undefined)
    throw new Error(
      `${prefix}.ciphers names no cipher suite that this server offers for ${allowed.join(' or ')}. Name one, such as TLS_AES_256_GCM_SHA384 for TLSv1.3 or TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 for TLSv1.2`
    )
  return { minVersion, maxVersion: versions.at(-1)!, ...(suites && { ciphers: suites.join(':') }), warnings }
}

/** The oldest first; never empty. */
function versionsOf(names: readonly string[], property: string, warnings: string[]): readonly Version[] {
  const means = (name: string, version: Version) =>
    ['tls', 'all', version.toLowerCase()].includes(name.toLowerCase())
  for (const name of names.filter(name => !VERSIONS.some(version => means(name, version)))) {
    if (!OBSOLETE_VERSION.test(name))
      throw new Error(`${property} names "${name}", which is no TLS version. Write TLSv1.2 or TLSv1.3`)
    warnings.push(`${property} names ${name}, which is obsolete and not offered. Remove it`)
  }
  const versions = VERSIONS.filter(version => names.some(name => means(name, version)))
  return versions.length > 0 ? versions : VERSIONS
}

/** The OpenSSL names of the listed suites that this server offers. Undefined: there is no list. */
function suitesOf(list: readonly string[], property: string, warnings: string[]): string[] | undefined {
  if (list.length === 0) return undefined
  const available = new Set(getCiphers())
  return list
    .flatMap(item => item.split(':'))
    .flatMap(name => {
      if (!/^\w[\w-]*$/.test(name))
        throw new Error(
          `${property} holds "${name}", and OpenSSL expressions are not supported. List the cipher suites by name`
        )
      const suite = openSslName(name.toUpperCase())
      if (SOUND_SUITE.test(suite) && available.has(suite.toLowerCase())) return [suite]
      warnings.push(`${property} names ${name}, which this server does not offer. Remove it`)
      return []
    })
}

/** `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256` is `ECDHE-RSA-AES128-GCM-SHA256`. The suites of TLS 1.3 have only one name. */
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
