import type { Socket } from 'node:net'
import { type Clock, type Logger, yieldToEventLoop } from '../../../src/kernel/index.js'
import { encodeGone, encodeWelcome, type Hello, Lane, RefusalLog } from '../../../src/peers/index.js'
import { affordableConnections, Connections, type PortTls } from '../../../src/wire/index.js'
import type { Identity } from '../sockets/identity.js'
import { GreetedSocket } from './greeted-socket.js'
import type { InboundStats, InboundStream } from './inbound-stream.js'

export interface PeerListenerOptions {
  readonly port: number
  /** Address to bind to. Defaults to all interfaces. */
  readonly host?: string | undefined
  /** TLS configuration, or undefined for plaintext. */
  readonly tls?: PortTls | undefined
  readonly identity: Identity
  readonly clock: Clock
  readonly log: Logger
  /** Returns a node's host according to the cluster metadata, or undefined if the node is unknown. */
  readonly hostOf: (node: string) => string | undefined
  /** Returns whether a node is a cluster member. All other nodes share a limited number of connections. */
  readonly isKnown: (node: string) => boolean
  /** Called for each handshake. Returns the reason for rejecting the node, or undefined to accept it. */
  readonly onGreeting: (hello: Hello) => string | undefined
  /** Returns the handler for the frames that follow the handshake. */
  readonly serve: (hello: Hello, socket: GreetedSocket) => InboundStream
}

/** Maximum number of connections in the TLS handshake. Beyond that, the oldest is evicted. */
const HANDSHAKES_MAX = 256
/** Maximum number of connections in the peer handshake. Beyond that, the oldest from the address with the most is evicted. */
const SILENT_MAX = 64
/** Maximum number of connections from non-members. Beyond that, the oldest is evicted. */
const STRANGERS_MAX = 256
/** Connections allowed per member: one for each lane, plus state transfers. */
const CONNECTIONS_PER_NODE = 24
const LEAVING_MAX = 256
const DRAIN_MS = 200

/** Listens on the internal port. Non-members have separate connection limits, so that they can never lock a member out. */
export class PeerListener {
  readonly stats: InboundStats = { frames: 0, messages: 0, bytes: 0, refused: 0 }
  readonly #connections: Connections
  readonly #refusals: RefusalLog
  readonly #open = new Set<GreetedSocket>()
  readonly #silent = new Set<GreetedSocket>()
  readonly #strangers = new Set<GreetedSocket>()
  /** Connections by lane and node. A second connection implies that the first is dead, even if it has not been closed. */
  readonly #lanes = new Map<string, GreetedSocket>()
  #knownNodes = 0
  #isListening = false

  constructor(readonly options: PeerListenerOptions) {
    const { port, host, tls, clock, log } = options
    this.#refusals = new RefusalLog(log, clock, 'rejected a connection to the internal port')
    this.#connections = new Connections({
      port,
      host,
      tls,
      handshakesMax: HANDSHAKES_MAX,
      purpose: 'the other nodes',
      property: 'axoniq.axonserver.internal-port',
      connectionsMax: this.#acceptedMax,
      onConnection: socket => this.#accept(socket)
    })
  }

  /** The bound port, or 0 until listening. */
  get port(): number {
    return this.#connections.port
  }

  get openConnections(): number {
    return this.#connections.open
  }

  /** Whether the port is so close to its limit that rejected callers are disconnected immediately, without being sent a reason. */
  get isCrowded(): boolean {
    return this.#connections.open > this.#connectionsMax - LEAVING_MAX
  }

  /** Sets the number of other nodes in the cluster, which determines the connection limit. */
  set knownNodes(count: number) {
    this.#knownNodes = count
    this.#connections.connectionsMax = this.#acceptedMax
  }

  async listen(): Promise<void> {
    await this.#connections.listen()
    this.#isListening = true
  }

  async close(): Promise<void> {
    if (!this.#isListening) return
    this.#isListening = false
    this.#connections.stopAccepting()
    // Wait for the responses from this event loop iteration, which are written only at its end.
    await yieldToEventLoop(this.options.clock)
    for (const socket of this.#open) socket.finish()
    await this.#connections.closed(DRAIN_MS)
    this.#connections.destroy()
  }

  /** Completes the handshake and returns the lane's handler, or undefined if the caller was rejected and sent the reason. */
  greet(socket: GreetedSocket, hello: Hello, proof?: string): InboundStream | undefined {
    const { identity, onGreeting, serve, isKnown } = this.options
    const { node, incarnation } = identity
    this.#silent.delete(socket)
    const refusal = onGreeting(hello)
    const isMeant =
      (hello.target === '' || hello.target === node) &&
      (hello.targetIncarnation === 0 || hello.targetIncarnation === incarnation)
    if (!isMeant) {
      this.stats.refused++
      socket.endWith(encodeGone({ node, incarnation, members: [] }))
      return undefined
    }
    if (refusal !== undefined) {
      socket.refuse(new Error(refusal))
      return undefined
    }
    if (isKnown(hello.node)) this.#connections.trust(socket.peer)
    else this.#takeStranger(socket)
    socket.write(encodeWelcome({ node, incarnation, proof }))
    // A node that calls by address may hold one connection to each of this node's addresses.
    const isOnlyOne = hello.lane !== Lane.snapshot && hello.target !== ''
    if (isOnlyOne) this.#replace(`${hello.lane}/${hello.node}`, socket)
    return serve(hello, socket)
  }

  /** Closes existing connections whose callers `refusalOf` now rejects. */
  review(refusalOf: (node: string, cluster: string | undefined) => string | undefined): void {
    for (const socket of [...this.#open]) {
      const { caller } = socket
      const refusal = caller && refusalOf(caller.node, caller.cluster)
      if (refusal !== undefined) socket.refuse(new Error(refusal))
    }
  }

  /** Counts and logs a rejection. `node` is undefined if the caller has not identified itself yet. */
  refused(node: string | undefined, peer: string, error: Error): void {
    this.stats.refused++
    const host = peer.slice(0, peer.lastIndexOf(':'))
    const caller = node === undefined ? host : `${node}: ${error.message}`
    this.#refusals.refused(caller, { node, peer, reason: error.message })
  }

  ended(socket: GreetedSocket): void {
    this.#open.delete(socket)
    this.#silent.delete(socket)
    this.#strangers.delete(socket)
    for (const [key, open] of this.#lanes) if (open === socket) this.#lanes.delete(key)
  }

  get #acceptedMax(): number {
    return Math.min(this.#connectionsMax, affordableConnections('internal'))
  }

  get #connectionsMax(): number {
    return (
      HANDSHAKES_MAX + SILENT_MAX + STRANGERS_MAX + 2 * LEAVING_MAX + CONNECTIONS_PER_NODE * this.#knownNodes
    )
  }

  #accept(socket: Socket): void {
    const greeted = new GreetedSocket(socket, this)
    this.#open.add(greeted)
    this.#silent.add(greeted)
    if (this.#silent.size > SILENT_MAX) this.#dropFirst(this.#silent, this.#crowd())
  }

  /** Returns the pending connections of the address with the most, so that a flood from one address evicts only its own connections. */
  #crowd(): Set<GreetedSocket> {
    const byHost = new Map<string | undefined, Set<GreetedSocket>>()
    let crowd = new Set<GreetedSocket>()
    for (const socket of this.#silent) {
      const others = byHost.get(socket.host) ?? new Set()
      byHost.set(socket.host, others.add(socket))
      if (others.size > crowd.size) crowd = others
    }
    return crowd
  }

  #takeStranger(socket: GreetedSocket): void {
    const { isKnown } = this.options
    for (const stranger of this.#strangers)
      if (isKnown(stranger.caller?.node ?? '')) this.#strangers.delete(stranger)
    this.#strangers.add(socket)
    if (this.#strangers.size > STRANGERS_MAX) this.#dropFirst(this.#strangers, this.#strangers)
  }

  #dropFirst(sockets: Set<GreetedSocket>, among: ReadonlySet<GreetedSocket>): void {
    const [first] = among
    this.stats.refused++
    first?.destroy()
    if (first !== undefined) sockets.delete(first)
  }

  #replace(key: string, socket: GreetedSocket): void {
    const earlier = this.#lanes.get(key)
    this.#lanes.set(key, socket)
    earlier?.abort(new Error('This connection was replaced by a newer one from the same node'))
  }
}
