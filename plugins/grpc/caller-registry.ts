import type { Socket } from 'node:net'
import type { Owner } from '../../src/kernel/index.js'
import { type ConnectionShares, unauthenticatedOwner } from '../../src/wire/index.js'

interface Caller {
  readonly socket: Socket
  readonly certificate: string | undefined
  /** The owner of the latest call that has passed access control. */
  owner: Owner | undefined
  /** Whether the connection has been charged to an owner; see `ConnectionShares`. */
  isClaimed: boolean
}

/** The authentication state of each client connection, keyed by `peer`: the client's address and port. */
export class CallerRegistry {
  readonly #byPeer = new Map<string, Caller>()

  constructor(private readonly shares: ConnectionShares) {}

  /**
   * Registers a connection. Returns false if `peer` is already registered, which can happen when a client connects to two local addresses.
   * The new connection must then be closed. Otherwise, one connection could be authenticated with the other's client certificate.
   */
  add(peer: string, socket: Socket, certificate: string | undefined): boolean {
    if (this.#byPeer.has(peer)) return false
    this.#byPeer.set(peer, { socket, certificate, owner: undefined, isClaimed: false })
    socket.once('close', () => this.#byPeer.delete(peer))
    return true
  }

  /** Returns the application named in the connection's client certificate. */
  certificateOf(peer: string): string | undefined {
    return this.#byPeer.get(peer)?.certificate
  }

  isUnauthenticated(peer: string): boolean {
    const caller = this.#byPeer.get(peer)
    return caller !== undefined && caller.owner === undefined
  }

  /** Returns who is charged for the connection's own buffers. */
  ownerOf(peer: string): Owner {
    return this.#byPeer.get(peer)?.owner ?? unauthenticatedOwner(peer)
  }

  /** Records that a call on the connection `owner.client` has passed access control. */
  markAuthenticated(owner: Owner): void {
    const caller = this.#byPeer.get(owner.client)
    if (caller === undefined) return
    caller.owner = owner
    caller.isClaimed ||= this.shares.claim(caller.socket, owner)
  }
}
