import type { Server, Socket } from 'node:net'

/** So few strangers are no crowd: they are probes, or clients that are about to show their token. */
const STRANGERS_SPARED = 8

/**
 * Limits the connections of a port, so that strangers cannot keep others out. When the port is full, a new connection replaces the
 * oldest stranger of the most crowded address. It is refused only if the port is full of trusted connections.
 */
export class ConnectionLimit {
  /** Connections that were refused or replaced. */
  dropped = 0
  /** The address of each open connection. */
  readonly #open = new Map<Socket, string>()
  readonly #byPeer = new Map<string, Socket>()
  /** Connections that are not trusted, by address; the oldest first. No set is empty. */
  readonly #crowds = new Map<string, Set<Socket>>()
  /** Updated only when a crowd grows: a search for each new connection would cost too much. */
  #largest = new Set<Socket>()
  #strangers = 0

  constructor(
    private readonly server: Server,
    private connectionsMax: number
  ) {
    // Connections are counted before their TLS handshake, because a handshake takes memory, too.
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

  /** The connection from `peer` (address:port) has shown who it is, and is never replaced. */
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

  /** The server accepts one connection beyond the limit as long as another one can make room for it. */
  #tellServer(): void {
    this.server.maxConnections = this.connectionsMax + (this.#strangers > STRANGERS_SPARED ? 1 : 0)
  }
}
