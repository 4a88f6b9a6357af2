import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import forge from 'node-forge'

/** A certificate and its private key, both PEM-encoded. */
export interface IssuedCertificate {
  readonly certificate: string
  readonly key: string
}

export interface CertificateRequest {
  /** The common name. */
  readonly name: string
  /** Host names and IP addresses for the subject alternative names. */
  readonly hosts: readonly string[]
  readonly use: 'authority' | 'node' | 'server' | 'client'
  readonly days: number
  readonly nowMs: number
}

const DAY_MS = 24 * 60 * 60_000
/** Certificates are backdated by an hour to tolerate clock skew. */
const BACKDATE_MS = 60 * 60_000
const KEY_BITS = 2048
/** `GeneralName` tags (RFC 5280 §4.2.1.6). */
const DNS_NAME = 2
const IP_ADDRESS = 7

/** Issues an X.509 v3 certificate with all the extensions that strict clients require. It is self-signed if `authority` is omitted. */
export function issueCertificate(
  request: CertificateRequest,
  authority?: IssuedCertificate
): IssuedCertificate {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', {
    modulusLength: KEY_BITS,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' }
  })
  const { name, days, nowMs } = request
  const { pki, md } = forge
  const certificate = pki.createCertificate()
  const issuer = authority && pki.certificateFromPem(authority.certificate)
  certificate.publicKey = pki.publicKeyFromPem(publicKey)
  // Must be positive (RFC 5280 §4.1.2.2).
  certificate.serialNumber = `01${randomBytes(15).toString('hex')}`
  certificate.validity.notBefore = new Date(nowMs - BACKDATE_MS)
  certificate.validity.notAfter = new Date(nowMs + days * DAY_MS)
  certificate.setSubject([{ name: 'commonName', value: name }])
  certificate.setIssuer(issuer ? issuer.subject.attributes : certificate.subject.attributes)
  certificate.setExtensions([
    ...extensionsOf(request),
    { name: 'subjectKeyIdentifier' },
    ...(issuer
      ? [{ name: 'authorityKeyIdentifier', keyIdentifier: issuer.generateSubjectKeyIdentifier().getBytes() }]
      : [])
  ])
  certificate.sign(pki.privateKeyFromPem(authority?.key ?? privateKey), md.sha256.create())
  return { certificate: pki.certificateToPem(certificate).replaceAll('\r', ''), key: privateKey }
}

function extensionsOf({ use, hosts }: CertificateRequest): object[] {
  if (use === 'authority')
    return [
      { name: 'basicConstraints', critical: true, cA: true, pathLenConstraint: 0 },
      { name: 'keyUsage', critical: true, keyCertSign: true, cRLSign: true }
    ]
  const altNames = hosts.map(host =>
    isIP(host) === 0 ? { type: DNS_NAME, value: host } : { type: IP_ADDRESS, ip: host }
  )
  return [
    { name: 'basicConstraints', critical: true, cA: false },
    { name: 'keyUsage', critical: true, digitalSignature: true, keyEncipherment: true },
    // A node acts as both client and server towards its peers.
    { name: 'extKeyUsage', clientAuth: use !== 'server', serverAuth: use !== 'client' },
    ...(altNames.length > 0 ? [{ name: 'subjectAltName', altNames }] : [])
  ]
}
