import type { Socket } from 'node:net'
import type { Owner, SharedResource } from '../kernel/index.js'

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
