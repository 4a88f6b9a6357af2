import {
  type Clock,
  defaultNumber,
  formatAddress,
  type Logger,
  lruCache,
  reasonOf,
  type Scheduler,
  type Timer
} from '../../src/kernel/index.js'
import {
  type Hello,
  type PeerAddress,
  type PeerConnectivity,
  type PeerHandshake,
  type PeerInfo,
  ServedMethods
} from '../../src/peers/index.js'
import type { PortTls } from '../../src/wire/index.js'
import { PeerCalls } from './calls/peer-calls.js'
import { InboundLanes } from './inbound/inbound-lanes.js'
import { PeerListener } from './inbound/peer-listener.js'
import { PeerTransport } from './raft/peer-transport.js'
import type { LocalIdentity } from './sockets/handshake.js'
import type { ConnectionOptions, TargetAddress } from './sockets/peer-connection.js'
import { PeerLocator } from './sockets/peer-locator.js'

export interface PeerNetworkOptions {
  readonly node: string
  /** A positive safe integer that changes on every start, so that peers can detect a restart. */
  readonly incarnation: number
  /** Host name at which peers reach this node. */
  readonly advertisedHost: string
  /** Address to bind to. Defaults to all interfaces. */
  readonly host?: string | undefined
  /** Port to listen on, or 0 for any free port. */
  readonly port: number
  readonly clock: Clock
  /** Schedules the input of forwarded calls. Defaults to `systemScheduler`. */
  readonly scheduler?: Scheduler
  readonly log: Logger
  readonly keepAliveMs?: number
  readonly keepAliveTimeoutMs?: number
  readonly connectTimeoutMs?: number
  /** A call connection is closed if the peer sends nothing for this long. */
  readonly silentMsMax?: number
  /** Maximum backoff between connection attempts. */
  readonly retryMsMax?: number
  /** Maximum bytes of Raft messages queued for one peer. Beyond that, appends are dropped and Raft is notified. */
  readonly queueBytesMax?: number
  /** Maximum size of a message, which may arrive in fragments. */
  readonly messageBytesMax?: number
  /** The internal token and, during rotation, the previous one. Empty if access control is disabled. */
  readonly tokens?: readonly string[]
  readonly openSocket?: ConnectionOptions['openSocket']
  /** TLS configuration of the internal port, or undefined for plaintext. */
  readonly tls?: PortTls | undefined
  /** Overrides the addresses from the cluster metadata and from handshakes. */
  readonly addressOf?: (node: string) => TargetAddress | undefined
}

const DEFAULTS = {
  keepAliveMs: defaultNumber('axoniq.axonserver.keep-alive-time'),
  keepAliveTimeoutMs: defaultNumber('axoniq.axonserver.keep-alive-timeout'),
  connectTimeoutMs: 3000,
  silentMsMax: defaultNumber('axoniq.axonserver.replication.max-election-timeout'),
  retryMsMax: 1000,
  queueBytesMax: defaultNumber('myelin.raft.peer-queue-bytes-max'),
  messageBytesMax: defaultNumber('myelin.raft.message-bytes-max')
}

const SWEEP_MS = 60_000
/** Maximum number of addresses learned from handshakes. At the limit, the oldest address is evicted. */
const LEARNED_MAX = 1000

/** All connections between this node and its peers. Raft messages, state transfers and calls share one port and one handshake. */
export class PeerNetwork implements PeerConnectivity {
  readonly transport: PeerTransport
  readonly calls: PeerCalls
  readonly methods: ServedMethods
  readonly listener: PeerListener
  readonly lanes: InboundLanes
  /** Why peers cannot reach this node, or undefined if they can. */
  problem: string | undefined = 'This node is not yet listening on its internal port'
  readonly #options: PeerNetworkOptions & typeof DEFAULTS
  /** The addresses in the cluster metadata. They take precedence over those that were advertised in handshakes. */
  #members: ReadonlyMap<string, PeerAddress> = new Map()
  readonly #learned = lruCache<string, PeerAddress>(LEARNED_MAX)
  readonly #locator: PeerLocator
  readonly #identity: LocalIdentity
  #lastFromMember: PeerHandshake | undefined
  readonly #handshakeListeners: ((handshake: PeerHandshake) => void)[] = []
  readonly #connectionListeners: ((peer: PeerInfo) => void)[] = []
  readonly #connected = new Set<string>()
  readonly #sweepTimer: Timer
  /** Non-member nodes that had no connection at the last sweep. */
  #lost: ReadonlySet<string> = new Set()
  #cluster: string | undefined

  constructor(options: PeerNetworkOptions) {
    this.#options = { ...DEFAULTS, ...options }
    this.#identity = this.#identify()
    this.methods = new ServedMethods(options.node)
    this.#locator = new PeerLocator(node => this.isMember(node), options.log)
    const addressOf = options.addressOf ?? ((node: string) => this.#addressOf(node))
    const onChange = (node: string) => this.#update(node)
    const shared = {
      ...this.#options,
      identity: this.#identity,
      addressOf,
      onChange,
      observer: this.#locator
    }
    this.transport = new PeerTransport({ ...shared, reaches: node => this.#connected.has(node) })
    this.calls = new PeerCalls({ ...shared, ...this.#callTimeouts() })
    const receiver = () => this.transport.receiver
    const onRaftLaneClosed = (node: string) => this.transport.inboundClosed(node)
    this.lanes = new InboundLanes({
      ...shared,
      methods: this.methods,
      receiver,
      onRaftLaneClosed,
      onSighted: (hello, ip) => this.#locator.sighted(hello, ip)
    })
    this.listener = new PeerListener({
      ...this.#options,
      identity: this.#identity,
      hostOf: node => this.#members.get(node)?.host,
      isKnown: node => this.#members.has(node),
      onHandshake: hello => this.#onHello(hello),
      serve: (hello, socket) => this.lanes.serve(hello, socket, this.listener.stats)
    })
    this.#sweepTimer = this.#options.clock.every(SWEEP_MS, () => this.#sweep())
  }

  /** Opens the internal port. On failure this only sets `problem`, because a node without peers does not need the port. */
  async listen(): Promise<void> {
    const { log } = this.#options
    try {
      await this.listener.listen()
      this.problem = undefined
      log.info({ port: this.port }, 'listening for other nodes')
    } catch (error) {
      this.problem = reasonOf(error)
      log.warn({ reason: this.problem }, 'peers cannot reach this node')
    }
  }

  get port(): number {
    return this.listener.port
  }

  setMembers(nodes: ReadonlyMap<string, PeerAddress>): void {
    const others = new Map(nodes)
    others.delete(this.#identity.node)
    const removed = [...this.#members.keys()].filter(node => !others.has(node))
    this.#members = others
    for (const node of removed) this.#learned.delete(node)
    for (const node of removed) this.#forget(node)
    this.listener.knownNodes = others.size
    for (const node of others.keys()) {
      this.transport.connect(node)
      this.calls.connect(node)
    }
  }

  setCluster(cluster: string | undefined): void {
    this.#cluster = cluster
    this.listener.revalidate((node, other) => this.#refusalOf(node, other))
  }

  peers(): readonly PeerInfo[] {
    const nodes = new Set([...this.#members.keys(), ...this.transport.nodes, ...this.calls.nodes])
    return [...nodes].map(node => ({ node, isConnected: this.#isConnected(node) }))
  }

  /** Returns whether a node is a member. A removed or joining node remains in `peers` for up to two minutes without a connection. */
  isMember(node: string): boolean {
    return this.#members.has(node)
  }

  whyUnreachable(node: string): string | undefined {
    return this.#locator.whyUnreachable(node)
  }

  onHandshake(listener: (handshake: PeerHandshake) => void): void {
    this.#handshakeListeners.push(listener)
    if (this.#lastFromMember !== undefined) listener(this.#lastFromMember)
  }

  onConnection(listener: (peer: PeerInfo) => void): void {
    this.#connectionListeners.push(listener)
  }

  async close(): Promise<void> {
    this.#sweepTimer.cancel()
    this.calls.close()
    await this.transport.close()
    await this.listener.close()
  }

  #identify(): LocalIdentity {
    const { node, incarnation, tokens = [], advertisedHost, port } = this.#options
    const portOf = () => this.listener.port || port
    const clusterOf = () => this.#cluster
    return {
      node,
      incarnation,
      tokens,
      listensAt: ip => this.listener.listensAt(ip),
      get address() {
        return { host: advertisedHost, port: portOf() }
      },
      get cluster() {
        return clusterOf()
      }
    }
  }

  #addressOf(node: string): TargetAddress | undefined {
    const member = this.#members.get(node)
    return member === undefined ? this.#learned.peek(node) : this.#locator.locate(node, member)
  }

  /** Returns the timeouts for call connections. They are shorter than the Raft timeouts, because callers are waiting for responses. */
  #callTimeouts(): Pick<ConnectionOptions, 'connectTimeoutMs' | 'keepAliveMs' | 'keepAliveTimeoutMs'> {
    const { silentMsMax, connectTimeoutMs } = this.#options
    const keepAliveMs = Math.ceil(silentMsMax / 3)
    return {
      connectTimeoutMs: Math.min(connectTimeoutMs, silentMsMax),
      keepAliveMs,
      keepAliveTimeoutMs: silentMsMax - keepAliveMs
    }
  }

  /** Processes a peer's handshake. Returns the reason for rejecting the peer, or undefined to accept it. */
  #onHello(hello: Hello): string | undefined {
    const { node, incarnation, address: own } = this.#identity
    if (hello.node === node)
      return hello.incarnation === incarnation
        ? `Node ${node} connected to itself. If this node is meant to bootstrap the cluster, set axoniq.axonserver.autocluster.first to its own internal address, ${formatAddress(own.host, own.port)}. Otherwise, specify another node`
        : `Two nodes are named ${node}. Give each a unique axoniq.axonserver.name.`
    const { address, cluster, target } = hello
    this.#learned.set(hello.node, address)
    const handshake = { node: hello.node, address, cluster, target }
    if (cluster !== undefined && target === node) this.#lastFromMember = handshake
    for (const listener of this.#handshakeListeners) listener(handshake)
    const refusal = this.#refusalOf(hello.node, cluster)
    if (refusal !== undefined) return refusal
    this.transport.wake(hello.node)
    this.calls.wake(hello.node)
    return undefined
  }

  #refusalOf(node: string, cluster: string | undefined): string | undefined {
    if (cluster === undefined || this.#cluster === undefined || cluster === this.#cluster) return undefined
    return `Node ${node} belongs to cluster ${cluster}, but node ${this.#identity.node} belongs to cluster ${this.#cluster}`
  }

  #forget(node: string): void {
    this.transport.forget(node)
    this.calls.forget(node)
    this.#locator.forget(node)
    this.#update(node)
  }

  /** Stops reconnecting to a non-member node if it was disconnected at both this sweep and the previous one. */
  #sweep(): void {
    const lost = this.peers().filter(peer => !peer.isConnected && !this.#members.has(peer.node))
    for (const { node } of lost) if (this.#lost.has(node)) this.#forget(node)
    this.#lost = new Set(lost.map(({ node }) => node))
  }

  /** Returns whether the Raft and call connections to the node are both open. If only one kind has ever been used, checks only that. */
  #isConnected(node: string): boolean {
    const raft = this.transport.isConnected(node)
    const calls = this.calls.isConnected(node)
    return (raft ?? calls ?? false) && (calls ?? true)
  }

  #update(node: string): void {
    const isConnected = this.#isConnected(node)
    if (isConnected === this.#connected.has(node)) return
    if (isConnected) this.#connected.add(node)
    else this.#connected.delete(node)
    for (const listener of this.#connectionListeners) listener({ node, isConnected })
  }
}
