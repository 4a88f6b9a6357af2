import type { Socket } from 'node:net'
import { type Clock, type Logger, yieldToEventLoop } from '../../../src/kernel/index.js'
import { encodeGone, encodeWelcome, type Hello, Lane, RefusalLog } from '../../../src/peers/index.js'
import { affordableConnections, Connections, type PortTls } from '../../../src/wire/index.js'
import type { Identity } from '../sockets/identity.js'
import { GreetedSocket } from './greeted-socket.js'
import type { InboundStats, InboundStream } from './inbound-stream.js'

export interface PeerListenerOptions {
  readonly port: number
  /** Undefined: every address of this machine. */
  readonly host?: string | undefined
  /** Undefined: no TLS. */
  readonly tls?: PortTls | undefined
  readonly identity: Identity
  readonly clock: Clock
  readonly log: Logger
  /** Host of a node according to the cluster; undefined: the node is not known. */
  readonly hostOf: (node: string) => string | undefined
  /** True for nodes of the cluster. All others share a limited number of connections. */
  readonly isKnown: (node: string) => boolean
  /** Called for each greeting. Returns why the node is refused; undefined: it is accepted. */
  readonly onGreeting: (hello: Hello) => string | undefined
  /** Returns the handler for the frames after the greeting. */
  readonly serve: (hello: Hello, socket: GreetedSocket) => InboundStream
}

/** Connections in the TLS handshake. One more ends the oldest. */
const HANDSHAKES_MAX = 256
/** Connections that have not greeted yet. One more ends the oldest one of the address that has the most. */
const SILENT_MAX = 64
/** Connections of unknown nodes. One more ends the oldest. */
const STRANGERS_MAX = 256
/** One for each lane, and transfers of state. */
const CONNECTIONS_PER_NODE = 24
const LEAVING_MAX = 256
const DRAIN_MS = 200

/** The port for other nodes. Connections of unknown nodes have their own limits, so that they never keep a known node out. */
export class PeerListener {
  readonly stats: InboundStats = { frames: 0, messages: 0, bytes: 0, refused: 0 }
  readonly #connections: Connections
  readonly #refusals: RefusalLog
  readonly #open = new Set<GreetedSocket>()
  readonly #silent = new Set<GreetedSocket>()
  readonly #strangers = new Set<GreetedSocket>()
  /** By lane and node. A second connection means that the first one is dead, even if nothing has closed it. */
  readonly #lanes = new Map<string, GreetedSocket>()
  #knownNodes = 0
  #isListening = false

  constructor(readonly options: PeerListenerOptions) {
    const { port, host, tls, clock, log } = options
    this.#refusals = new RefusalLog(log, clock, 'a connection to the port for other nodes is refused')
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

  /** 0 before the start. */
  get port(): number {
    return this.#connections.port
  }

  get openConnections(): number {
    return this.#connections.open
  }

  /** So many connections are ending that refused callers are not told why, but disconnected at once. */
  get isCrowded(): boolean {
    return this.#connections.open > this.#connectionsMax - LEAVING_MAX
  }

  /** Number of other nodes in the cluster. The limit of connections depends on it. */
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
    // Answers of this turn of the event loop are only written at its end.
    await yieldToEventLoop(this.options.clock)
    for (const socket of this.#open) socket.finish()
    await this.#connections.closed(DRAIN_MS)
    this.#connections.destroy()
  }

  /** Undefined: the caller was refused, and told why. */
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
    // A node that calls by address may use several addresses of this node, with one connection to each.
    const isOnlyOne = hello.lane !== Lane.snapshot && hello.target !== ''
    if (isOnlyOne) this.#replace(`${hello.lane}/${hello.node}`, socket)
    return serve(hello, socket)
  }

  /** Ends the connections of callers that `refusalOf` refuses by now. */
  review(refusalOf: (node: string, cluster: string | undefined) => string | undefined): void {
    for (const socket of [...this.#open]) {
      const { caller } = socket
      const refusal = caller && refusalOf(caller.node, caller.cluster)
      if (refusal !== undefined) socket.refuse(new Error(refusal))
    }
  }

  /** `node`: name of the caller; undefined before its greeting. */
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

  /** The connections of the address that has the most. A flood from one address then ends its own connections, not those of other nodes. */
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
    earlier?.abort(new Error('A newer connection of the same node has replaced this one'))
  }
}
