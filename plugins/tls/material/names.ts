import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { canonicalHost } from '../../../src/kernel/index.js'

/** Returns the subject's display name: the common name, or else the first alternative name. */
export function subjectOf(certificate: X509Certificate): string {
  return commonNameOf(certificate) ?? certificateHosts(certificate)[0] ?? '(unnamed)'
}

/** Returns the issuer's display name. */
export function issuerOf(certificate: X509Certificate): string {
  return onlyCommonName(certificate.toLegacyObject().issuer) ?? certificate.issuer.replaceAll('\n', ', ')
}

/** Returns the subject's common name, or undefined if there is none or more than one. */
export function commonNameOf(certificate: X509Certificate): string | undefined {
  return onlyCommonName(certificate.toLegacyObject().subject)
}

/** Returns the first URI among the subject alternative names. */
export function uriOf(certificate: X509Certificate): string | undefined {
  return alternativeNames(certificate).find(({ kind }) => kind === 'URI')?.name
}

/** Returns the hosts that the certificate is valid for: its alternative names or, if it has none, its common name (RFC 6125 §6.4.4). */
export function certificateHosts(certificate: X509Certificate): readonly string[] {
  const names = alternativeNames(certificate)
    .filter(({ kind }) => kind === 'DNS' || kind === 'IP Address')
    .map(({ name }) => name)
  const commonName = commonNameOf(certificate)
  return names.length > 0 || commonName === undefined ? names : [commonName]
}

/** Returns whether the certificate is valid for a host name or IP address. */
export function matchesHost(certificate: X509Certificate, host: string): boolean {
  const name =
    isIP(host) === 0
      ? certificate.checkHost(canonicalHost(host), { subject: 'default' })
      : certificate.checkIP(host)
  return name !== undefined
}

/**
 * Reads the CN from the parsed fields. The textual form of the name is unsafe: whoever requests a certificate can put text that looks like
 * a CN line into another field.
 */
function onlyCommonName(fields: object): string | undefined {
  const { CN } = fields as { readonly CN?: string | readonly string[] }
  return typeof CN === 'string' ? CN : undefined
}

/** Node.js exposes the alternative names only as a string, in which ambiguous names are JSON-quoted. */
const ENTRY = /([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)(?:, |$)/y

/** Returns an empty list unless the whole string can be parsed. */
function alternativeNames({
  subjectAltName = ''
}: X509Certificate): readonly { readonly kind: string; readonly name: string }[] {
  const found: { kind: string; name: string }[] = []
  ENTRY.lastIndex = 0
  for (let end = 0; end < subjectAltName.length; end = ENTRY.lastIndex) {
    const [, kind, name] = ENTRY.exec(subjectAltName) ?? []
    if (kind === undefined || name === undefined) return []
    found.push({ kind, name: name.startsWith('"') ? (JSON.parse(name) as string) : name })
  }
  return found
}
