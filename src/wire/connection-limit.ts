import type { Server, Socket } from 'node:net'

/** Up to this many untrusted connections are never evicted: they are likely health probes or clients about to authenticate. */
const STRANGERS_SPARED = 8

/**
 * Limits the number of connections on a port so that unauthenticated clients cannot lock others out. When the port is full, a new
 * connection evicts the oldest untrusted connection of the address that has the most. A new connection is rejected only if the port is full
 * of trusted connections.
 */
export class ConnectionLimit {
  /** Number of connections that were rejected or evicted. */
  dropped = 0
  /** The remote address of each open connection. */
  readonly #open = new Map<Socket, string>()
  readonly #byPeer = new Map<string, Socket>()
  /** Untrusted connections by remote address, oldest first. No set is empty. */
  readonly #crowds = new Map<string, Set<Socket>>()
  /** The largest of those sets. Updated only when a set grows, because a search on every new connection would be too expensive. */
  #largest = new Set<Socket>()
  #strangers = 0

  constructor(
    private readonly server: Server,
    private connectionsMax: number
  ) {
    // Count connections before the TLS handshake, because a handshake also uses memory.
    server.prependListener('connection', (socket: Socket) => this.#add(socket))
    server.on('drop', () => this.dropped++)
    this.#tellServer()
  }

  get open(): number {
    return this.#open.size
  }

  set max(count: number) {
    this.connectionsMax = count
    this.#tellServer()
  }

  /** Marks the connection from `peer` (address:port) as authenticated, which exempts it from eviction. */
  trust(peer: string): void {
    const socket = this.#byPeer.get(peer)
    if (socket !== undefined) this.#leaveCrowd(socket)
  }

  #add(socket: Socket): void {
    if (this.#open.size >= this.connectionsMax && this.#strangers > STRANGERS_SPARED) this.#makeRoom()
    const peer = `${socket.remoteAddress}:${socket.remotePort}`
    const address = socket.remoteAddress ?? ''
    const crowd = this.#crowds.get(address) ?? new Set()
    this.#open.set(socket, address)
    this.#byPeer.set(peer, socket)
    this.#crowds.set(address, crowd.add(socket))
    this.#strangers++
    if (crowd.size > this.#largest.size) this.#largest = crowd
    this.#tellServer()
    socket.once('close', () => {
      if (this.#byPeer.get(peer) === socket) this.#byPeer.delete(peer)
      this.#remove(socket)
    })
  }

  #makeRoom(): void {
    const [first] = this.#crowds.values()
    const [oldest] = this.#largest.size > first!.size ? this.#largest : first!
    this.dropped++
    this.#remove(oldest!)
    oldest!.destroy()
  }

  #remove(socket: Socket): void {
    this.#leaveCrowd(socket)
    this.#open.delete(socket)
  }

  #leaveCrowd(socket: Socket): void {
    const address = this.#open.get(socket) ?? ''
    const crowd = this.#crowds.get(address)
    if (crowd?.delete(socket) !== true) return
    if (crowd.size === 0) this.#crowds.delete(address)
    this.#strangers--
    this.#tellServer()
  }

  /** Lets the server accept one connection over the limit as long as another connection can be evicted for it. */
  #tellServer(): void {
    this.server.maxConnections = this.connectionsMax + (this.#strangers > STRANGERS_SPARED ? 1 : 0)
  }
}
