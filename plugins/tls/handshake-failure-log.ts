import type { Socket } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'
import type { Clock, Logger } from '../../src/kernel/index.js'
import type { TlsPort } from '../../src/wire/index.js'

const QUIET_MS = 60_000
const REASONS_MAX = 100

/** Explanations of error codes, for operators. */
const EXPLANATIONS: Readonly<Record<string, string>> = {
  ERR_SSL_WRONG_VERSION_NUMBER: 'the client does not use TLS',
  ERR_SSL_HTTP_REQUEST: 'the client does not use TLS: its URL starts with http:// instead of https://',
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE:
    'the client presented no certificate, but this port requires one',
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA:
    "the client does not trust the CA that issued this server's certificate: add that CA to its trust store",
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    "the client rejected this server's certificate, probably because of its host names or its CA",
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE:
    "the client rejected this server's certificate, probably because of its host names or its CA",
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: "the client reports that this server's certificate has expired",
  ERR_SSL_UNSUPPORTED_PROTOCOL: 'the client supports only TLS versions that are too old',
  ERR_SSL_NO_SHARED_CIPHER: 'the client and this server have no cipher suite in common',
  ECONNRESET: "the client aborted the handshake, possibly because it rejected this server's certificate",
  ERR_TLS_HANDSHAKE_TIMEOUT: 'the client did not complete the handshake within 10 s'
}

/** Counts failed TLS handshakes, and logs each error code at most once a minute. */
export class HandshakeFailureLog {
  failures = 0
  readonly #loggedMs = new Map<string, number>()
  /**
   * The most recently closed TCP connection. A failed TLS socket no longer knows its peer address, so the address is taken from the TCP
   * connection, which closes just before the TLS error is emitted.
   */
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
    // A TCP health check connects and disconnects without sending data, which is not a failed handshake.
    if (code === 'ECONNRESET' && this.#closed?.hasSpoken === false) return
    this.failures++
    const nowMs = this.options.clock.monotonicMs()
    if (nowMs - (this.#loggedMs.get(code) ?? Number.NEGATIVE_INFINITY) < QUIET_MS) return
    if (this.#loggedMs.size >= REASONS_MAX) this.#loggedMs.clear()
    this.#loggedMs.set(code, nowMs)
    const isRefused = socket.authorizationError !== null && socket.authorizationError !== undefined
    const reason = isRefused
      ? `the client's certificate was rejected (${code})`
      : (explain(code, this.port) ?? error?.message ?? code)
    this.options.log.warn(
      { port: this.port, peer: socket.remoteAddress ?? this.#closed?.peer, code, reason },
      'TLS handshake failed'
    )
  }
}

function explain(code: string, port: TlsPort): string | undefined {
  if (code !== 'ERR_SSL_NO_APPLICATION_PROTOCOL') return EXPLANATIONS[code]
  return port === 'grpc'
    ? 'the client does not offer HTTP/2, which gRPC requires; browsers and scripts must use server.port'
    : 'the client does not offer HTTP/1.1, which this port requires; gRPC clients must use axoniq.axonserver.port'
}
