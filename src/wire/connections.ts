import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls'
import { ConnectionLimit } from './connection-limit.js'
import type { PortTls } from './tls.js'

export interface ConnectionsOptions {
  readonly port: number
  /** What the port is for, and the property that sets it. The error message names both when the port cannot be opened. */
  readonly purpose: string
  readonly property: string
  /** Address to listen on. Undefined: every address of this machine. */
  readonly host?: string | undefined
  readonly connectionsMax: number
  /** Undefined: no TLS. */
  readonly tls?: PortTls | undefined
  /** TLS handshakes that may be under way at the same time; one more closes the oldest. */
  readonly handshakesMax?: number
  /** Called for each connection when it can be read; with TLS, after the handshake. */
  readonly onConnection: (socket: Socket) => void
}

/** TCP keepalive: after this silence the operating system probes the other machine, ten times, once a second. */
const PROBE_AFTER_MS = 60_000

/** A listening socket and all connections that it has accepted. */
export class Connections {
  readonly #sockets = new Set<Socket>()
  /** Connections in the TLS handshake, by the address of the caller; the oldest first. */
  readonly #greeting = new Map<string, Socket>()
  readonly #server: Server
  readonly #limit: ConnectionLimit

  constructor(private readonly options: ConnectionsOptions) {
    const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: PROBE_AFTER_MS }
    const { tls, onConnection } = options
    this.#server =
      tls === undefined
        ? createServer(socketOptions, onConnection)
        : createTlsServer({ ...socketOptions, ...tls.options }, socket => this.#secured(socket))
    tls?.follow(this.#server as TlsServer)
    this.#server.prependListener('connection', (socket: Socket) => this.#add(socket))
    this.#limit = new ConnectionLimit(this.#server, options.connectionsMax)
  }

  /** Changes the limit of an open port, for example when the number of known nodes changes. */
  set connectionsMax(count: number) {
    this.#limit.max = count
  }

  get port(): number {
    const address = this.#server.address()
    return address !== null && typeof address === 'object' ? address.port : 0
  }

  get open(): number {
    return this.#sockets.size
  }

  /** Connections that were refused or replaced because `connectionsMax` was reached. */
  get dropped(): number {
    return this.#limit.dropped
  }

  /** See ConnectionLimit.trust. */
  trust(peer: string): void {
    this.#limit.trust(peer)
  }

  listen(): Promise<void> {
    const { port, host } = this.options
    return new Promise((resolve, reject) => {
      const refuse = (error: NodeJS.ErrnoException) =>
        reject(new Error(reasonOf(error, this.options), { cause: error }))
      this.#server.once('error', refuse)
      this.#server.listen({ port, host }, () => {
        this.#server.off('error', refuse)
        resolve()
      })
    })
  }

  /** Takes no more connections; those that are open stay. */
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
    if (this.options.tls !== undefined) this.#greet(socket)
  }

  #greet(socket: Socket): void {
    const caller = callerOf(socket)
    this.#greeting.set(caller, socket)
    socket.once('close', () => {
      if (this.#greeting.get(caller) === socket) this.#greeting.delete(caller)
    })
    const [oldest] = this.#greeting.values()
    if (this.#greeting.size > (this.options.handshakesMax ?? Number.POSITIVE_INFINITY)) oldest?.destroy()
  }

  /** `socket` is the TLS socket around a connection that `#add` already knows. */
  #secured(socket: Socket): void {
    this.#greeting.delete(callerOf(socket))
    // An `error` event without a listener ends the process (CVE-2025-59465). The users of the connection listen to `close`.
    socket.on('error', () => {})
    // `tls.follow` may have refused the certificate of the caller and closed the socket.
    if (!socket.destroyed) this.options.onConnection(socket)
  }
}

function callerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}

function reasonOf(
  { code, message }: NodeJS.ErrnoException,
  { port, host, purpose, property }: ConnectionsOptions
): string {
  switch (code) {
    case 'EADDRINUSE':
      return `Port ${port} for ${purpose} is taken by another process. Stop that process, or set ${property} to a free port.`
    case 'EACCES':
      return `This user may not open port ${port} for ${purpose}. Set ${property} to a port above 1023.`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return `Port ${port} for ${purpose} cannot be opened on ${host}. Set its bind-address to an address of this machine.`
    default:
      return `Port ${port} for ${purpose} cannot be opened: ${message}. Correct ${property}.`
  }
}
