import type { Socket } from 'node:net'
import {
  checkServerIdentity,
  type SecureContext,
  type Server,
  type TLSSocket,
  type TlsOptions
} from 'node:tls'
import type { Clock, Logger } from '../../src/kernel/index.js'
import type { PortTls } from '../../src/wire/index.js'
import { HandshakeFailureLog } from './handshake-failure-log.js'
import type { TlsMaterial } from './material/material.js'
import { commonNameOf, subjectOf, uriOf } from './material/names.js'
import type { TlsPortConfig } from './port-config.js'

const HANDSHAKE_MS_MAX = 10_000

/** The TLS state of one port: its current certificate and the servers that use it. */
export class TlsPortState implements PortTls {
  /** Why the updated files were rejected. Undefined if the port is serving the current files. */
  reloadError: string | undefined
  readonly handshakes: HandshakeFailureLog
  readonly renewalListeners: (() => void)[] = []
  readonly #servers = new Set<Server>()

  constructor(
    readonly config: TlsPortConfig,
    public material: TlsMaterial,
    options: { readonly clock: Clock; readonly log: Logger }
  ) {
    this.handshakes = new HandshakeFailureLog(config.port, options)
  }

  get options(): TlsOptions {
    const { clientAuth, port, protocols } = this.config
    return {
      ...this.material.context,
      requestCert: clientAuth !== 'none',
      // On the internal port, `refusalOf` verifies the certificate after the handshake, so that a rejected node can be told why.
      rejectUnauthorized: clientAuth === 'require' && port !== 'internal',
      handshakeTimeout: HANDSHAKE_MS_MAX,
      ...(protocols && { ALPNProtocols: [...protocols] })
    }
  }

  follow(server: Server): void {
    this.#servers.add(server)
    server.once('close', () => this.#servers.delete(server))
    this.handshakes.watch(server)
    trustIssuers(server)
    // The certificate is optional, but an invalid one is rejected.
    if (this.config.clientAuth === 'optional')
      server.prependListener('secureConnection', (socket: TLSSocket) => {
        if (socket.getPeerX509Certificate() === undefined || socket.authorized) return
        this.handshakes.failed(socket.authorizationError, socket)
        socket.destroy()
      })
  }

  refusalOf(socket: TLSSocket, host: string): string | undefined {
    const { clientAuth, trust } = this.config
    if (clientAuth === 'none') return undefined
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined)
      return 'The node presented no certificate. Set axoniq.axonserver.ssl.internal-client-auth=require on all nodes'
    const name = subjectOf(certificate)
    if (!socket.authorized)
      return `The certificate of ${name} was rejected (${socket.authorizationError}): its CA is not in ${trust?.path}, or the certificate has expired`
    // Verify the connecting node's certificate in the same way that a client verifies a server's.
    const problem = checkServerIdentity(host, socket.getPeerCertificate())
    return (
      problem &&
      `The certificate of ${name} is not valid for ${host}, the internal address of the node that presented it`
    )
  }

  clientOf(socket: Socket): string | undefined {
    const { principal } = this.config
    if (principal === 'off' || !('getPeerX509Certificate' in socket)) return undefined
    const { authorized, getPeerX509Certificate } = socket as TLSSocket
    const certificate = authorized ? getPeerX509Certificate.call(socket) : undefined
    if (certificate === undefined) return undefined
    return principal === 'cn' ? commonNameOf(certificate) : uriOf(certificate)
  }

  /** Switches new connections to the given certificates. Existing connections stay open. */
  serve(material: TlsMaterial): void {
    this.material = material
    this.reloadError = undefined
    // `setSecureContext` resets any option that is omitted, so pass the complete context.
    for (const server of this.#servers) {
      server.setSecureContext(material.context)
      trustIssuers(server)
    }
    for (const listener of this.renewalListeners) listener()
  }
}

/**
 * Applies `allowPartialTrustChain` to a server, so that it accepts certificates from an intermediate CA whose root is not in the trust
 * file. Node.js honors the option for outgoing connections but ignores it for servers.
 */
function trustIssuers(server: Server): void {
  const { _sharedCreds: shared } = server as { _sharedCreds?: SecureContext }
  shared?.context.setAllowPartialTrustChain?.()
}
