import type { Socket } from 'node:net'
import type { Server, TLSSocket, TlsOptions } from 'node:tls'
import { findTlsEnablingProperty, type Settings, type TlsPort, token } from '../kernel/index.js'

export { findTlsEnablingProperty, type TlsPort }

/** The TLS configuration of one port. */
export interface PortTls {
  /** Options for creating a TLS server with the current certificates. */
  readonly options: TlsOptions
  /** Keeps the server's certificates up to date until it closes, and logs failed handshakes. */
  follow(server: Server): void
  /**
   * Returns the reason for rejecting a peer's certificate. Returns undefined if the certificate is valid for `host` or none is required.
   * This check runs after the TLS handshake, which accepts any certificate from a peer, so that the reason can be sent to that peer.
   */
  refusalOf(socket: TLSSocket, host: string): string | undefined
  /** Returns the application named in the client certificate, or undefined if there is none or this port ignores certificate names. */
  clientOf(socket: Socket): string | undefined
}

/** Provides TLS for the server's ports and for connections to other nodes. */
export interface Tls {
  /** Returns the TLS configuration of a port, or undefined if the port does not use TLS. */
  port(name: TlsPort): PortTls | undefined
  /**
   * Connects to a peer, which must present a certificate for `host`. If `ip` is set, it is dialled instead of resolving `host`. Socket errors
   * carry a hint for the operator in `reason`.
   */
  connect(to: { readonly host: string; readonly port: number; readonly ip?: string }): Socket
  /** Describes a port to the commands on this machine, or returns undefined if the port does not use TLS. */
  describeLocally?(name: TlsPort): LocalTls | undefined
  /** Calls the listener whenever a port has switched to a new certificate. */
  onRenewal?(listener: () => void): void
}

/** What a command on the node's machine needs to connect to a TLS port. It contains no secret. */
export interface LocalTls {
  /** The certificate that the port presents, as PEM. A command trusts exactly this one, so it needs no CA. */
  readonly certificate: string
  /** A host name or address that the certificate is valid for. */
  readonly serverName: string
  /** The PEM files of one of the node's own certificates, if the port requires a client certificate and accepts that one. */
  readonly client?: { readonly certificateFile: string; readonly keyFile: string } | undefined
}

export const Tls = token<Tls>('wire/Tls@1')

/** Returns the TLS configuration of a port, or undefined for plaintext. Throws if the settings require TLS but no plugin provides it. */
export function resolvePortTls(
  provider: Tls | undefined,
  settings: Settings,
  port: TlsPort
): PortTls | undefined {
  const tls = provider?.port(port)
  const property = tls === undefined ? findTlsEnablingProperty(settings, port) : undefined
  if (property === undefined) return tls
  throw new Error(missingTlsMessage(property))
}

/** Returns the error message for when `property` requires TLS but no plugin provides it. */
export function missingTlsMessage(property: string): string {
  return `${property} requires TLS, but no plugin provides it, so the port would be unencrypted. Add tls to myelin.plugins, or remove ${property}`
}
