import type { Socket } from 'node:net'

interface Caller {
  readonly certificate: string | undefined
  isKnown: boolean
}

/** What access control knows about each connection, by its `peer`: the address and port of the client. */
export class Callers {
  readonly #byPeer = new Map<string, Caller>()

  /** `onKnown` runs once for each connection, when its first call has passed access control. */
  constructor(private readonly onKnown: (peer: string) => void) {}

  /**
   * False: another connection has the same `peer`, because it goes to another address of this machine. The new one must be closed,
   * or one of them would act under the certificate of the other.
   */
  add(peer: string, socket: Socket, certificate: string | undefined): boolean {
    if (this.#byPeer.has(peer)) return false
    this.#byPeer.set(peer, { certificate, isKnown: false })
    socket.once('close', () => this.#byPeer.delete(peer))
    return true
  }

  /** The application that the client certificate names. */
  certificateOf(peer: string): string | undefined {
    return this.#byPeer.get(peer)?.certificate
  }

  isStranger(peer: string): boolean {
    return this.#byPeer.get(peer)?.isKnown === false
  }

  recognise(peer: string): void {
    const caller = this.#byPeer.get(peer)
    if (caller === undefined || caller.isKnown) return
    caller.isKnown = true
    this.onKnown(peer)
  }
}
