import type { Socket } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'
import type { Clock, Logger } from '../../src/kernel/index.js'
import type { TlsPort } from '../../src/wire/index.js'

const QUIET_MS = 60_000
const REASONS_MAX = 100

/** Explains error codes to operators. */
const MEANINGS: Readonly<Record<string, string>> = {
  ERR_SSL_WRONG_VERSION_NUMBER: 'the caller speaks no TLS',
  ERR_SSL_HTTP_REQUEST: 'the caller speaks no TLS: its address begins with http:// instead of https://',
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: 'the caller shows no certificate, and this port asks for one',
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA:
    'the caller does not trust the authority that issued the certificate of this server: give it the certificate of that authority',
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    'the caller refuses the certificate of this server: its names or its authority do not suit the caller',
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE:
    'the caller refuses the certificate of this server: its names or its authority do not suit the caller',
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: 'the caller finds the certificate of this server expired',
  ERR_SSL_UNSUPPORTED_PROTOCOL: 'the caller knows only versions of TLS that are too old',
  ERR_SSL_NO_SHARED_CIPHER: 'the caller and this server have no cipher in common',
  ECONNRESET: 'the caller ended the handshake: it may not accept the certificate of this server',
  ERR_TLS_HANDSHAKE_TIMEOUT: 'the caller did not finish the handshake within 10 s'
}

/** Counts callers whose handshake fails, and logs each reason at most once a minute. */
export class HandshakeLog {
  failures = 0
  readonly #loggedMs = new Map<string, number>()
  /** The connection that closed last. A failed TLS socket no longer knows its peer address, and its connection has closed just before. */
  #closed: { readonly peer: string | undefined; readonly hasSpoken: boolean } | undefined

  constructor(
    private readonly port: TlsPort,
    private readonly options: { readonly clock: Clock; readonly log: Logger }
  ) {}

  watch(server: Server): void {
    server.on('connection', (connection: Socket) => {
      const peer = connection.remoteAddress
      connection.once('close', () => {
        this.#closed = { peer, hasSpoken: connection.bytesRead > 0 }
      })
    })
    server.on('tlsClientError', (error, socket) => this.failed(error, socket))
  }

  failed(error: NodeJS.ErrnoException | undefined | null, socket: TLSSocket): void {
    const code = String(socket.authorizationError ?? error?.code ?? error)
    // A port check connects and disconnects without sending data. That is no failed handshake.
    if (code === 'ECONNRESET' && this.#closed?.hasSpoken === false) return
    this.failures++
    const nowMs = this.options.clock.monotonicMs()
    if (nowMs - (this.#loggedMs.get(code) ?? Number.NEGATIVE_INFINITY) < QUIET_MS) return
    if (this.#loggedMs.size >= REASONS_MAX) this.#loggedMs.clear()
    this.#loggedMs.set(code, nowMs)
    const isRefused = socket.authorizationError !== null && socket.authorizationError !== undefined
    const reason = isRefused
      ? `the certificate of the caller is not accepted (${code})`
      : (meaningOf(code, this.port) ?? error?.message ?? code)
    this.options.log.warn(
      { port: this.port, peer: socket.remoteAddress ?? this.#closed?.peer, code, reason },
      'a connection with TLS was not made'
    )
  }
}

function meaningOf(code: string, port: TlsPort): string | undefined {
  if (code !== 'ERR_SSL_NO_APPLICATION_PROTOCOL') return MEANINGS[code]
  return port === 'grpc'
    ? 'the caller does not speak HTTP/2, which gRPC needs: browsers and scripts use server.port'
    : 'the caller does not offer HTTP/1.1, which this port speaks: gRPC clients, which speak only HTTP/2, use axoniq.axonserver.port'
}
