import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls'
import { ConnectionLimit } from './connection-limit.js'
import type { PortTls } from './tls.js'

export interface TcpListenerOptions {
  readonly port: number
  /** What the port is for, and the property that configures it. Both appear in the error if the port cannot be opened. */
  readonly purpose: string
  readonly property: string
  /** Address to bind to. Defaults to all interfaces. */
  readonly host?: string | undefined
  readonly connectionsMax: number
  /** TLS configuration, or undefined for plaintext. */
  readonly tls?: PortTls | undefined
  /** Maximum number of concurrent TLS handshakes. Beyond that, the oldest is aborted. */
  readonly handshakesMax?: number
  /** Called for each connection once it is readable. With TLS, that is after the handshake. */
  readonly onConnection: (socket: Socket) => void
}

/** Idle time before TCP keepalive starts. The operating system then sends ten probes, one per second. */
const PROBE_AFTER_MS = 60_000
/**
 * How many connections may wait to be accepted, unless the system allows fewer (`net.core.somaxconn`). Node's default is 511. After a
 * failover, more clients than that arrive at once, and TCP would make the rest retry with exponential backoff.
 */
const BACKLOG = 65_535

/** A listening socket and all connections that it has accepted. */
export class TcpListener {
  readonly #sockets = new Set<Socket>()
  /** Connections with a TLS handshake in progress, by remote address and port, oldest first. */
  readonly #handshaking = new Map<string, Socket>()
  readonly #server: Server
  readonly #limit: ConnectionLimit

  constructor(private readonly options: TcpListenerOptions) {
    const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: PROBE_AFTER_MS }
    const { tls, onConnection } = options
    this.#server =
      tls === undefined
        ? createServer(socketOptions, onConnection)
        : createTlsServer({ ...socketOptions, ...tls.options }, socket => this.#onSecureConnection(socket))
    tls?.follow(this.#server as TlsServer)
    this.#server.prependListener('connection', (socket: Socket) => this.#add(socket))
    this.#limit = new ConnectionLimit(this.#server, options.connectionsMax)
  }

  /** Changes the connection limit while listening, for example when the cluster grows. */
  set connectionsMax(count: number) {
    this.#limit.max = count
  }

  get port(): number {
    const address = this.#server.address()
    return address !== null && typeof address === 'object' ? address.port : 0
  }

  /** The IP address that the port is bound to, or undefined while it is closed. */
  get boundIp(): string | undefined {
    const address = this.#server.address()
    return address !== null && typeof address === 'object' ? address.address : undefined
  }

  get open(): number {
    return this.#sockets.size
  }

  /** Number of connections that were rejected or evicted because `connectionsMax` was reached. */
  get dropped(): number {
    return this.#limit.dropped
  }

  /** Exempts the connection from `peer` (address:port) from eviction. See `ConnectionLimit.trust`. */
  trust(peer: string): void {
    this.#limit.trust(peer)
  }

  /** Starts listening. If the port cannot be opened, rejects with an error that tells the operator what to change. */
  listen(): Promise<void> {
    const { port, host } = this.options
    return new Promise((resolve, reject) => {
      const onError = (error: NodeJS.ErrnoException) =>
        reject(new Error(describeListenError(error, this.options), { cause: error }))
      this.#server.once('error', onError)
      this.#server.listen({ port, host, backlog: BACKLOG }, () => {
        this.#server.off('error', onError)
        resolve()
      })
    })
  }

  /** Stops accepting connections. Existing connections stay open. */
  stopAccepting(): void {
    this.#server.close()
  }

  /** Resolves when the last connection has closed, or after `timeoutMs`. */
  async closed(timeoutMs: number): Promise<void> {
    if (this.#sockets.size === 0) return
    await new Promise<void>(resolve => {
      const timer = setTimeout(resolve, timeoutMs)
      for (const socket of this.#sockets) {
        socket.once('close', () => {
          if (this.#sockets.size > 0) return
          clearTimeout(timer)
          resolve()
        })
      }
    })
  }

  destroy(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #add(socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    if (this.options.tls !== undefined) this.#trackHandshake(socket)
  }

  #trackHandshake(socket: Socket): void {
    const caller = remoteEndpoint(socket)
    this.#handshaking.set(caller, socket)
    socket.once('close', () => {
      if (this.#handshaking.get(caller) === socket) this.#handshaking.delete(caller)
    })
    const [oldest] = this.#handshaking.values()
    if (this.#handshaking.size > (this.options.handshakesMax ?? Number.POSITIVE_INFINITY)) oldest?.destroy()
  }

  /** Handles a completed TLS handshake. `socket` wraps a TCP socket that `#add` has already registered. */
  #onSecureConnection(socket: Socket): void {
    this.#handshaking.delete(remoteEndpoint(socket))
    // An unhandled `error` event would crash the process (CVE-2025-59465). Consumers of the socket listen for `close` instead.
    socket.on('error', () => {})
    // `tls.follow` may have rejected the client certificate and closed the socket.
    if (!socket.destroyed) this.options.onConnection(socket)
  }
}

function remoteEndpoint({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}

function describeListenError(
  { code, message }: NodeJS.ErrnoException,
  { port, host, purpose, property }: TcpListenerOptions
): string {
  switch (code) {
    case 'EADDRINUSE':
      return `Port ${port} for ${purpose} is already in use by another process. Stop that process, or set ${property} to a free port.`
    case 'EACCES':
      return `Permission denied to open port ${port} for ${purpose}. Set ${property} to a port above 1023.`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return `Port ${port} for ${purpose} cannot be opened on ${host}. Set the port's bind address to an address of this machine.`
    default:
      return `Port ${port} for ${purpose} cannot be opened: ${message}. Correct ${property}.`
  }
}
