import type { Socket } from 'node:net'

interface Caller {
  readonly certificate: string | undefined
  isAuthenticated: boolean
}

/** The authentication state of each client connection, keyed by `peer`: the client's address and port. */
export class CallerRegistry {
  readonly #byPeer = new Map<string, Caller>()

  /** `onAuthenticated` runs once per connection, when its first call passes access control. */
  constructor(private readonly onAuthenticated: (peer: string) => void) {}

  /**
   * Registers a connection. Returns false if `peer` is already registered, which can happen when a client connects to two local addresses.
   * The new connection must then be closed. Otherwise, one connection could be authenticated with the other's client certificate.
   */
  add(peer: string, socket: Socket, certificate: string | undefined): boolean {
    if (this.#byPeer.has(peer)) return false
    this.#byPeer.set(peer, { certificate, isAuthenticated: false })
    socket.once('close', () => this.#byPeer.delete(peer))
    return true
  }

  /** Returns the application named in the connection's client certificate. */
  certificateOf(peer: string): string | undefined {
    return this.#byPeer.get(peer)?.certificate
  }

  isUnauthenticated(peer: string): boolean {
    return this.#byPeer.get(peer)?.isAuthenticated === false
  }

  markAuthenticated(peer: string): void {
    const caller = this.#byPeer.get(peer)
    if (caller === undefined || caller.isAuthenticated) return
    caller.isAuthenticated = true
    this.onAuthenticated(peer)
  }
}
