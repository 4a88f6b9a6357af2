import { isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect, type PeerCertificate, type SecureContext } from 'node:tls'
import { canonicalHost, formatAddress, lookupHost } from '../../src/kernel/index.js'
import type { TlsPortConfig } from './port-config.js'

interface Target {
  readonly host: string
  readonly port: number
  /** The IP address to dial instead of resolving `host`. */
  readonly ip?: string
}

/**
 * Opens a TLS connection to a peer. The peer's certificate must be valid for `host` and signed by a trusted CA. This node presents its own
 * certificate if the peer requests it.
 */
export function dialTls(
  { host, port, ip }: Target,
  config: TlsPortConfig,
  secureContext: SecureContext
): Socket {
  const socket = connect({
    host: ip ?? host,
    port,
    lookup: lookupHost,
    secureContext,
    ...(isIP(host) === 0 && { servername: canonicalHost(host) }),
    rejectUnauthorized: true,
    checkServerIdentity: (_, certificate) => identityProblem(host, certificate)
  })
  socket.setNoDelay(true)
  // Send nothing until the peer's certificate has been verified.
  socket.cork()
  socket.once('secureConnect', () => socket.uncork())
  socket.prependOnceListener('error', (error: NodeJS.ErrnoException & { reason?: string }) => {
    const reason = reasonOf(error, formatAddress(host, port), config)
    if (reason !== undefined) error.reason = reason
  })
  return socket
}

function identityProblem(host: string, certificate: PeerCertificate): Error | undefined {
  const problem = checkServerIdentity(host, certificate)
  if (problem === undefined) return undefined
  const names = certificate.subjectaltname?.replaceAll(/DNS:|IP Address:/g, '') ?? certificate.subject.CN
  problem.message = `${host} presented a certificate for ${names}, issued by ${certificate.issuer.CN}. Issue a certificate that includes ${host}, or set axoniq.axonserver.internal-hostname and internal-domain on that node to a name in the certificate`
  return problem
}

function reasonOf({ code = '', message }: NodeJS.ErrnoException, address: string, { trust }: TlsPortConfig) {
  switch (code) {
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return message
    case 'UNABLE_TO_VERIFY_LEAF_SIGNATURE':
    case 'UNABLE_TO_GET_ISSUER_CERT':
    case 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY':
    case 'SELF_SIGNED_CERT_IN_CHAIN':
    case 'DEPTH_ZERO_SELF_SIGNED_CERT':
    case 'CERT_SIGNATURE_FAILURE':
      return `${address} presented a certificate whose CA is not in ${trust?.path ?? 'the list of public CAs'}. Add the CA to the file specified by axoniq.axonserver.ssl.internal-trust-manager-file`
    case 'CERT_HAS_EXPIRED':
      return `The certificate of ${address} or of its CA has expired. Renew the expired certificate`
    case 'ERR_SSL_WRONG_VERSION_NUMBER':
    case 'ERR_SSL_PACKET_LENGTH_TOO_LONG':
      return `${address} does not use TLS. Set axoniq.axonserver.ssl.enabled to the same value on all nodes`
    default:
      return code.startsWith('ERR_SSL') || code === 'EPROTO' || message.includes('secure TLS connection')
        ? `TLS connection to ${address} failed: ${message}`
        : undefined
  }
}
