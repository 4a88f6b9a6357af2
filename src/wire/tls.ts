import type { Socket } from 'node:net'
import type { Server, TLSSocket, TlsOptions } from 'node:tls'
import { type Services, type Settings, type TlsPort, tlsDemand, token } from '../kernel/index.js'

export { type TlsPort, tlsDemand }

/** TLS of one port. */
export interface PortTls {
  /** For creating a server, with the current certificates. */
  readonly options: TlsOptions
  /** Gives the server renewed certificates until it closes, and logs why handshakes fail. */
  follow(server: Server): void
  /**
   * Why the certificate of another node is refused; undefined: it is accepted, or none is required. The handshake between nodes
   * accepts every certificate, so that the refused node gets this reason as an answer. `host`: the name that must be in the certificate.
   */
  refusalOf(socket: TLSSocket, host: string): string | undefined
  /** The application that the client's certificate names. Undefined: the client shows none, or this port ignores the names. */
  clientOf(socket: Socket): string | undefined
}

export interface Tls {
  /** Undefined: the port does not use TLS. */
  port(name: TlsPort): PortTls | undefined
  /** Connects to another node, which must have a certificate for `host`. Errors of the socket say in `reason` what to do. */
  connect(to: { readonly host: string; readonly port: number }): Socket
}

export const Tls = token<Tls>('wire/Tls@1')

/** TLS of a port; undefined if the port does not use it. Throws if the settings ask for TLS and no plugin provides it. */
export function tlsOfPort(services: Services, settings: Settings, port: TlsPort): PortTls | undefined {
  const tls = services.find(Tls)?.port(port)
  const property = tls === undefined ? tlsDemand(settings, port) : undefined
  if (property === undefined) return tls
  throw new Error(missingTls(property))
}

/** The problem if `property` asks for TLS, and no plugin provides it. */
export function missingTls(property: string): string {
  return `${property} asks for TLS, and no plugin provides it: the port would be unencrypted. Add tls to myelin.plugins, or remove ${property}`
}
