import type { SecureContext } from 'node:tls'
import type { ChannelCall, ChannelListener } from '../channel.js'

/** Limits a response. It is far above the server's default limit of 4 MiB, which an operator may raise. */
export const MESSAGE_BYTES_MAX = 256 * 1024 * 1024
/** With the default of 64 KiB, a subscription's batch would arrive in pieces, a round trip apart. */
export const WINDOW_BYTES = 1024 * 1024

/** The gRPC status codes that the client tells apart. */
export const StatusCode = { OK: 0, RESOURCE_EXHAUSTED: 8, UNIMPLEMENTED: 12, UNAVAILABLE: 14 } as const

/** gRPC to one address. It connects when a call needs that, and never repeats a call. */
export interface Transport {
  /** Starts a call, and calls its listener only after it has returned. */
  start(path: string, headers: Headers, listener: TransportListener): ChannelCall
  /** Closes the connection. Its calls have been cancelled. */
  close(): void
}

/** A call's own headers, with lowercase names. */
export type Headers = Readonly<Record<string, string>>

export interface TransportListener extends Pick<ChannelListener, 'onMessage' | 'onDrain'> {
  /** Ends the call. It may also be called after `cancel`, and more than once, of which only the first time counts. */
  onStatus(status: Status): void
}

export interface Status {
  readonly code: number
  readonly description: string
  /** The trailer `axoniq-errorcode`. */
  readonly errorCode?: string | undefined
}

export interface Endpoint {
  /** A server as `host:port`. */
  readonly address: string
  /** Which of the host's IP addresses to connect to, with brackets for IPv6. */
  readonly ip?: string
}

export interface TransportOptions {
  /** The proxy for all connections, false for none, or undefined for the one in the environment. */
  readonly proxy: URL | false | undefined
  readonly tls: TlsSettings | undefined
}

interface TlsSettings {
  readonly secureContext: SecureContext
  readonly rejectUnauthorized: boolean
  /** The name to expect in the certificate. If it is empty, that is the endpoint's host. */
  readonly servername: string
}

/** Returns whether connections may pass a proxy. Only grpc-js knows for sure, because it also reads `no_proxy`. */
export function mayUseProxy({ proxy }: TransportOptions): boolean {
  if (proxy !== undefined) return proxy !== false
  return ['grpc_proxy', 'https_proxy', 'http_proxy'].some(name => process.env[name])
}
