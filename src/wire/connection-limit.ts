import type { Server, Socket } from 'node:net'
import type { Owner, SharedResource } from '../kernel/index.js'

/** Eviction requires more than this many untrusted connections. A few are expected from health probes and clients about to log in. */
const UNTRUSTED_EXEMPT_MAX = 8

/**
 * Limits the number of connections on a port, without letting unauthenticated clients lock others out. When the port is full, a new
 * connection evicts an untrusted one. The victim is the oldest untrusted connection of the address that has the most. A new connection is
 * rejected only if nearly all open connections are trusted.
 */
export class ConnectionLimit {
  /** Number of connections that were rejected or evicted. */
  dropped = 0
  /** The remote address of each open connection. */
  readonly #open = new Map<Socket, string>()
  readonly #byPeer = new Map<string, Socket>()
  /** Untrusted connections by remote address, oldest first. No set is empty. */
  readonly #untrustedByAddress = new Map<string, Set<Socket>>()
  /** The largest set in `#untrustedByAddress`. Updated only when a set grows, because searching on every connection is too expensive. */
  #largest = new Set<Socket>()
  #untrustedCount = 0

  constructor(
    private readonly server: Server,
    private connectionsMax: number
  ) {
    // Count connections before the TLS handshake, because a handshake also uses memory.
    server.prependListener('connection', (socket: Socket) => this.#add(socket))
    server.on('drop', () => this.dropped++)
    this.#updateServerLimit()
  }

  get open(): number {
    return this.#open.size
  }

  set max(count: number) {
    this.connectionsMax = count
    this.#updateServerLimit()
  }

  /** Marks the connection from `peer` (address:port) as authenticated, which exempts it from eviction. */
  trust(peer: string): void {
    const socket = this.#byPeer.get(peer)
    if (socket !== undefined) this.#removeUntrusted(socket)
  }

  #add(socket: Socket): void {
    if (this.#open.size >= this.connectionsMax && this.#untrustedCount > UNTRUSTED_EXEMPT_MAX)
      this.#evictOne()
    const peer = `${socket.remoteAddress}:${socket.remotePort}`
    const address = socket.remoteAddress ?? ''
    const untrusted = this.#untrustedByAddress.get(address) ?? new Set()
    this.#open.set(socket, address)
    this.#byPeer.set(peer, socket)
    this.#untrustedByAddress.set(address, untrusted.add(socket))
    this.#untrustedCount++
    if (untrusted.size > this.#largest.size) this.#largest = untrusted
    this.#updateServerLimit()
    socket.once('close', () => {
      if (this.#byPeer.get(peer) === socket) this.#byPeer.delete(peer)
      this.#remove(socket)
    })
  }

  #evictOne(): void {
    const [first] = this.#untrustedByAddress.values()
    const [oldest] = this.#largest.size > first!.size ? this.#largest : first!
    this.dropped++
    this.#remove(oldest!)
    oldest!.destroy()
  }

  #remove(socket: Socket): void {
    this.#removeUntrusted(socket)
    this.#open.delete(socket)
  }

  #removeUntrusted(socket: Socket): void {
    const address = this.#open.get(socket) ?? ''
    const untrusted = this.#untrustedByAddress.get(address)
    if (untrusted?.delete(socket) !== true) return
    if (untrusted.size === 0) this.#untrustedByAddress.delete(address)
    this.#untrustedCount--
    this.#updateServerLimit()
  }

  /** Lets the server accept one connection over the limit, provided that an existing connection can be evicted in exchange. */
  #updateServerLimit(): void {
    this.server.maxConnections = this.connectionsMax + (this.#untrustedCount > UNTRUSTED_EXEMPT_MAX ? 1 : 0)
  }
}

/**
 * Shares the connections of a port between contexts and callers. A connection within its owner's share is exempt from eviction. Any other
 * is served too, but a new connection evicts it when the port is full (see `ConnectionLimit`). So a single tenant can use the whole
 * port, but cannot lock anyone out.
 */
export class ConnectionShares {
  readonly #claimed = new WeakSet<Socket>()

  constructor(
    private readonly connections: SharedResource,
    private readonly trust: (peer: string) => void
  ) {}

  /**
   * Charges the connection to the owner of one of its calls, unless it is charged already or the owner has used up its share. Returns
   * whether it is charged now.
   */
  claim(socket: Socket, owner: Owner): boolean {
    if (this.#claimed.has(socket)) return true
    if (socket.destroyed) return false
    const reservation = this.connections.reserve(owner)
    if (!reservation.tryCharge(1)) {
      reservation.close()
      return false
    }
    this.#claimed.add(socket)
    socket.once('close', () => reservation.close())
    this.trust(`${socket.remoteAddress}:${socket.remotePort}`)
    return true
  }
}
