import type { KeyObject, X509Certificate } from 'node:crypto'
import { type ConfiguredFile, UnusableFileError } from './configured-file.js'
import { subjectOf } from './names.js'

/** A private key and its certificate chain, with the leaf certificate first. */
export interface KeyPair {
  readonly key: KeyObject
  readonly chain: readonly X509Certificate[]
}

/** Whether a certificate serves only incoming connections, or is also presented as a client certificate when connecting to other nodes. */
export type CertificatePurpose = 'server' | 'server and client'

interface Origin {
  readonly chainFile: ConfiguredFile
  readonly keyFile: ConfiguredFile
  readonly purpose: CertificatePurpose
  readonly nowMs: number
}

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1'
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2'
const ANY_USAGE = '2.5.29.37.0'

/** Throws `UnusableFileError` for a certificate that every peer would reject. Failing early alerts the operator immediately. */
export function checkKeyPair({ key, chain }: KeyPair, origin: Origin): void {
  const own = chain[0]!
  checkKey(key, chain, origin)
  checkDates(own, origin)
  checkUsage(own, origin)
}

/** Returns the certificate's expiry time, in milliseconds since the epoch. */
export function expiryMs({ validTo }: X509Certificate): number {
  return Date.parse(validTo)
}

/** Returns whether the certificate's extended key usage lets a client present it. */
export function allowsClientAuth(certificate: X509Certificate): boolean {
  const usages = certificate.keyUsage as readonly string[] | undefined
  return usages === undefined || usages.includes(ANY_USAGE) || usages.includes(CLIENT_AUTH)
}

function checkKey(key: KeyObject, chain: readonly X509Certificate[], { chainFile, keyFile }: Origin): void {
  const index = chain.findIndex(certificate => certificate.checkPrivateKey(key))
  if (index === 0) return
  if (index > 0)
    throw new UnusableFileError(
      chainFile,
      `starts with the certificate of ${subjectOf(chain[0]!)}, but the key in ${keyFile.path} matches certificate number ${index + 1}`,
      "Put the server's certificate first, followed by its issuers in order"
    )
  throw new UnusableFileError(
    keyFile,
    `does not match the certificate in ${chainFile.path} (${chainFile.property}), which is for ${subjectOf(chain[0]!)}`,
    `Specify the key that was used to request that certificate${internalKeyHint(chainFile, keyFile)}`
  )
}

/** Returns a hint if the internal port has its own chain but uses the shared key. The operator probably forgot to set the internal key. */
function internalKeyHint(chainFile: ConfiguredFile, keyFile: ConfiguredFile): string {
  const isForgotten = chainFile.property.includes('internal') && !keyFile.property.includes('internal')
  return isForgotten
    ? '; set axoniq.axonserver.ssl.internal-private-key-file if the internal port has its own key'
    : ''
}

function checkDates(certificate: X509Certificate, { chainFile, nowMs }: Origin): void {
  const { validFrom, validTo } = certificate
  if (nowMs > expiryMs(certificate))
    throw new UnusableFileError(
      chainFile,
      `contains a certificate that expired on ${formatDate(validTo)}`,
      'Renew it (in development, run myelin certs)'
    )
  if (nowMs < Date.parse(validFrom))
    throw new UnusableFileError(
      chainFile,
      `contains a certificate that is not valid before ${validFrom}`,
      "Correct this machine's clock, or wait until the certificate is valid"
    )
}

function checkUsage(certificate: X509Certificate, { chainFile, purpose }: Origin): void {
  // Node.js exposes the extended key usages as `keyUsage`.
  const usages = certificate.keyUsage as readonly string[] | undefined
  if (usages === undefined || usages.includes(ANY_USAGE)) return
  if (!usages.includes(SERVER_AUTH))
    throw new UnusableFileError(
      chainFile,
      'contains a certificate whose extended key usage does not allow server authentication',
      'Request a certificate with serverAuth (in development, run myelin certs)'
    )
  if (purpose === 'server' || usages.includes(CLIENT_AUTH)) return
  throw new UnusableFileError(
    chainFile,
    'contains a certificate whose extended key usage does not allow client authentication. Nodes need that usage for mTLS when axoniq.axonserver.ssl.internal-client-auth=require',
    'Public CAs no longer issue such certificates. Set axoniq.axonserver.ssl.internal-cert-chain-file to a certificate from a private CA, such as the one that myelin certs creates'
  )
}

/** Formats a date as YYYY-MM-DD in UTC. */
export function formatDate(date: string | number): string {
  return new Date(date).toISOString().slice(0, 10)
}
