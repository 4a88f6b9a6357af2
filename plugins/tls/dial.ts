import type { Socket } from 'node:net'
import { isIP } from 'node:net'
import { checkServerIdentity, connect, type PeerCertificate, type SecureContext } from 'node:tls'
import { canonicalHost, formatAddress, lookupHost } from '../../src/kernel/index.js'
import type { PortPlan } from './port-plan.js'

interface Target {
  readonly host: string
  readonly port: number
}

/** Connects to another node. Its certificate must contain `host` and be from a trusted authority. If it asks, this node shows its own. */
export function dial({ host, port }: Target, plan: PortPlan, secureContext: SecureContext): Socket {
  const socket = connect({
    host,
    port,
    lookup: lookupHost,
    secureContext,
    ...(isIP(host) === 0 && { servername: canonicalHost(host) }),
    rejectUnauthorized: true,
    checkServerIdentity: (_, certificate) => identityProblem(host, certificate)
  })
  socket.setNoDelay(true)
  // No data is sent before the certificate has been accepted.
  socket.cork()
  socket.once('secureConnect', () => socket.uncork())
  socket.prependOnceListener('error', (error: NodeJS.ErrnoException & { reason?: string }) => {
    const reason = reasonOf(error, formatAddress(host, port), plan)
    if (reason !== undefined) error.reason = reason
  })
  return socket
}

function identityProblem(host: string, certificate: PeerCertificate): Error | undefined {
  const problem = checkServerIdentity(host, certificate)
  if (problem === undefined) return undefined
  const names = certificate.subjectaltname?.replaceAll(/DNS:|IP Address:/g, '') ?? certificate.subject.CN
  problem.message = `${host} shows a certificate for ${names}, issued by ${certificate.issuer.CN}. Make one that names ${host}, or set axoniq.axonserver.internal-hostname and internal-domain of that node to a name that it has`
  return problem
}

function reasonOf({ code = '', message }: NodeJS.ErrnoException, address: string, { trust }: PortPlan) {
  switch (code) {
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return message
    case 'UNABLE_TO_VERIFY_LEAF_SIGNATURE':
    case 'UNABLE_TO_GET_ISSUER_CERT':
    case 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY':
    case 'SELF_SIGNED_CERT_IN_CHAIN':
    case 'DEPTH_ZERO_SELF_SIGNED_CERT':
    case 'CERT_SIGNATURE_FAILURE':
      return `${address} shows a certificate whose authority is not in ${trust?.path ?? 'the list of public authorities'}. Add it to the file that axoniq.axonserver.ssl.internal-trust-manager-file names`
    case 'CERT_HAS_EXPIRED':
      return `The certificate of ${address}, or that of its authority, has expired. Renew it`
    case 'ERR_SSL_WRONG_VERSION_NUMBER':
    case 'ERR_SSL_PACKET_LENGTH_TOO_LONG':
      return `${address} speaks no TLS. Set axoniq.axonserver.ssl.enabled on all nodes alike`
    case 'ECONNREFUSED':
    case 'ENOTFOUND':
    case 'ETIMEDOUT':
      return undefined
    default:
      return code.startsWith('ERR_SSL') || code === 'EPROTO' || message.includes('secure TLS connection')
        ? `TLS with ${address} failed: ${message}`
        : undefined
  }
}
