import { isIPv4, type Socket } from 'node:net'
import { type Logger, yieldToEventLoop } from '../../../src/kernel/index.js'
import {
  encodeMemberNotFound,
  encodeWelcome,
  type Hello,
  Lane,
  RefusalLog
} from '../../../src/peers/index.js'
import { maxConnectionsForPort, TcpListener } from '../../../src/wire/index.js'
import type { FrameSocket } from '../sockets/frame-socket.js'
import {
  type ConnectionOwner,
  type HandshakeOptions,
  InboundConnection,
  type InboundStats,
  type LaneHandler
} from './inbound-connection.js'

export interface PeerListenerOptions extends HandshakeOptions {
  readonly port: number
  /** Address to bind to. Defaults to all interfaces. */
  readonly host?: string | undefined
  readonly log: Logger
  /** Returns whether a node is a cluster member. All other nodes share a limited number of connections. */
  readonly isKnown: (node: string) => boolean
  /** Called for each handshake. Returns the reason for rejecting the node, or undefined to accept it. */
  readonly onHandshake: (hello: Hello) => string | undefined
  /** Returns the handler for the frames that follow the handshake. */
  readonly serve: (hello: Hello, frames: FrameSocket) => LaneHandler
}

/** Maximum number of connections in the TLS handshake. Beyond that, the oldest is evicted. */
const TLS_HANDSHAKES_MAX = 256
/** Maximum number of connections in the peer handshake. Beyond that, the oldest connection from the busiest address is evicted. */
const PENDING_MAX = 64
/** Maximum number of connections from non-members. Beyond that, the oldest is evicted. */
const NON_MEMBERS_MAX = 256
/** Connections allowed per member: one for each lane, plus state transfers. */
const CONNECTIONS_PER_NODE = 24
const CLOSING_MAX = 256
const DRAIN_MS = 200

/** Listens on the internal port. Non-members have separate connection limits, so that they can never lock a member out. */
export class PeerListener implements ConnectionOwner {
  readonly stats: InboundStats = { frames: 0, refused: 0 }
  readonly #connections: TcpListener
  readonly #refusals: RefusalLog
  readonly #open = new Set<InboundConnection>()
  readonly #pending = new Set<InboundConnection>()
  readonly #nonMembers = new Set<InboundConnection>()
  /** The current connection for each lane and node. A new connection replaces the old one, which must be dead even if still open. */
  readonly #lanes = new Map<string, InboundConnection>()
  #knownNodes = 0
  #isListening = false

  constructor(readonly options: PeerListenerOptions) {
    const { port, host, tls, clock, log } = options
    this.#refusals = new RefusalLog(log, clock, 'rejected a connection to the internal port')
    this.#connections = new TcpListener({
      port,
      host,
      tls,
      handshakesMax: TLS_HANDSHAKES_MAX,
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

  /** Returns whether the port accepts connections at one of this machine's IP addresses. */
  listensAt(ip: string): boolean {
    const { boundIp } = this.#connections
    return boundIp === '::' || boundIp === ip || (boundIp === '0.0.0.0' && isIPv4(ip))
  }

  get openConnections(): number {
    return this.#connections.open
  }

  /** Whether the connection limit is nearly reached. If so, rejected callers are disconnected immediately, without being sent a reason. */
  get isNearLimit(): boolean {
    return this.#connections.open > this.#connectionsMax - CLOSING_MAX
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
    // Responses are written at the end of each event loop iteration. Wait for that, so that pending responses are still sent.
    await yieldToEventLoop(this.options.clock)
    for (const connection of this.#open) connection.finish()
    await this.#connections.closed(DRAIN_MS)
    this.#connections.destroy()
  }

  /** Completes the handshake and returns the lane's handler. If the caller is rejected, sends it the reason and returns undefined. */
  completeHandshake(connection: InboundConnection, hello: Hello, proof?: string): LaneHandler | undefined {
    const { identity, onHandshake, serve, isKnown } = this.options
    const { node, incarnation } = identity
    this.#pending.delete(connection)
    const refusal = onHandshake(hello)
    const isTarget =
      (hello.target === '' || hello.target === node) &&
      (hello.targetIncarnation === 0 || hello.targetIncarnation === incarnation)
    if (!isTarget) {
      this.stats.refused++
      connection.frames.endWith(encodeMemberNotFound({ node, incarnation, members: [] }))
      return undefined
    }
    if (refusal !== undefined) {
      connection.refuse(new Error(refusal))
      return undefined
    }
    if (isKnown(hello.node)) this.#connections.trust(connection.frames.peer)
    else this.#addNonMember(connection)
    connection.frames.write(encodeWelcome({ node, incarnation, proof }))
    // Calls by address do not replace earlier connections, because the caller may be connected to several addresses of this node.
    const isOnlyOne = hello.lane !== Lane.snapshot && hello.target !== ''
    if (isOnlyOne) this.#replace(`${hello.lane}/${hello.node}`, connection)
    return serve(hello, connection.frames)
  }

  /** Checks all open connections against `refusalOf`, and closes those that it now rejects. */
  revalidate(refusalOf: (node: string, cluster: string | undefined) => string | undefined): void {
    for (const connection of [...this.#open]) {
      const { caller } = connection
      const refusal = caller && refusalOf(caller.node, caller.cluster)
      if (refusal !== undefined) connection.refuse(new Error(refusal))
    }
  }

  /** Counts and logs a rejection. `node` is undefined if the caller has not identified itself yet. */
  refused(node: string | undefined, peer: string, error: Error): void {
    this.stats.refused++
    const host = peer.slice(0, peer.lastIndexOf(':'))
    const caller = node === undefined ? host : `${node}: ${error.message}`
    this.#refusals.refused(caller, { name: node, peer, reason: error.message })
  }

  ended(connection: InboundConnection): void {
    this.#open.delete(connection)
    this.#pending.delete(connection)
    this.#nonMembers.delete(connection)
    for (const [key, open] of this.#lanes) if (open === connection) this.#lanes.delete(key)
  }

  get #acceptedMax(): number {
    return Math.min(this.#connectionsMax, maxConnectionsForPort('internal'))
  }

  get #connectionsMax(): number {
    return (
      TLS_HANDSHAKES_MAX +
      PENDING_MAX +
      NON_MEMBERS_MAX +
      2 * CLOSING_MAX +
      CONNECTIONS_PER_NODE * this.#knownNodes
    )
  }

  #accept(socket: Socket): void {
    const connection = new InboundConnection(socket, this)
    this.#open.add(connection)
    this.#pending.add(connection)
    if (this.#pending.size > PENDING_MAX) this.#evictOldest(this.#pending, this.#busiestAddress())
  }

  /** Returns the pending connections of the address that has the most. Evicting from these keeps a flood from affecting other callers. */
  #busiestAddress(): InboundConnection[] {
    const byHost = [...Map.groupBy(this.#pending, ({ host }) => host).values()]
    return byHost.reduce((busiest, others) => (others.length > busiest.length ? others : busiest))
  }

  #addNonMember(connection: InboundConnection): void {
    const { isKnown } = this.options
    for (const other of this.#nonMembers)
      if (isKnown(other.caller?.node ?? '')) this.#nonMembers.delete(other)
    this.#nonMembers.add(connection)
    if (this.#nonMembers.size > NON_MEMBERS_MAX) this.#evictOldest(this.#nonMembers, this.#nonMembers)
  }

  #evictOldest(connections: Set<InboundConnection>, among: Iterable<InboundConnection>): void {
    const [first] = among
    this.stats.refused++
    first?.frames.destroy()
    if (first !== undefined) connections.delete(first)
  }

  #replace(key: string, connection: InboundConnection): void {
    const earlier = this.#lanes.get(key)
    this.#lanes.set(key, connection)
    earlier?.frames.refuse(new Error('This connection was replaced by a newer one from the same node'))
  }
}
