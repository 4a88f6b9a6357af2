import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { canonicalHost } from '../../../src/kernel/index.js'

/** Name for messages: the common name, else the first alternative name. */
export function subjectOf(certificate: X509Certificate): string {
  return commonNameOf(certificate) ?? namesOf(certificate)[0] ?? 'without a name'
}

/** Name of the issuer for messages. */
export function issuerOf(certificate: X509Certificate): string {
  return onlyCommonName(certificate.toLegacyObject().issuer) ?? certificate.issuer.replaceAll('\n', ', ')
}

/** Undefined: the subject has no common name, or several, so that it is not clear who is meant. */
export function commonNameOf(certificate: X509Certificate): string | undefined {
  return onlyCommonName(certificate.toLegacyObject().subject)
}

/** The first URI among the alternative names. */
export function uriOf(certificate: X509Certificate): string | undefined {
  return alternativeNames(certificate).find(({ kind }) => kind === 'URI')?.name
}

/** The hosts for which the certificate is valid: the alternative names, or the common name if there are none (RFC 6125 6.4.4). */
export function namesOf(certificate: X509Certificate): readonly string[] {
  const names = alternativeNames(certificate)
    .filter(({ kind }) => kind === 'DNS' || kind === 'IP Address')
    .map(({ name }) => name)
  const commonName = commonNameOf(certificate)
  return names.length > 0 || commonName === undefined ? names : [commonName]
}

export function isFor(certificate: X509Certificate, host: string): boolean {
  const name =
    isIP(host) === 0
      ? certificate.checkHost(canonicalHost(host), { subject: 'default' })
      : certificate.checkIP(host)
  return name !== undefined
}

/**
 * Reads the field of the subject, never its text: whoever requests a certificate can write any text into another field, also one that
 * looks like a line with a common name.
 */
function onlyCommonName(fields: object): string | undefined {
  const { CN } = fields as { readonly CN?: string | readonly string[] }
  return typeof CN === 'string' ? CN : undefined
}

/** Node has the alternative names only as a text. A name that could be mistaken for several is in quotes there, as in JSON. */
const ENTRY = /([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)(?:, |$)/y

/** None, if the text cannot be read to its end. */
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
