import type {
  GroupMessage,
  PeerStream,
  Transport,
  TransportReceiver
} from '../../../../src/consensus/ports.js'
import { silentLogger } from '../../../../src/kernel/index.js'
import {
  FrameReader,
  InboundCalls,
  type NodeCallListener,
  type NodeCallRequest,
  type NodeCalls,
  OutboundCalls,
  type OutgoingCall,
  type PeerAddress,
  type PeerConnectivity,
  type PeerHandshake,
  type PeerInfo,
  type PeerTarget,
  parseFrameHeader,
  RejectedCall,
  ServedMethods
} from '../../../../src/peers/index.js'
import { ServerError } from '../../../../src/wire/index.js'
import { INTERNAL_PORT } from '../../../support/virtual-node.js'
import { Connection, StreamEnd } from './connection.js'
import type { NodeProcess } from './node-process.js'

const CONNECT_TIMEOUT_MS = 2000
const RETRY_MS_MIN = 20
const RETRY_MS_MAX = 1000

/** The result of a connection attempt. `ended` means that the connection was refused, so no process is running on that machine. */
type Handshake = { connection: Connection; callee: PeerEndpoint } | 'ended' | 'failed'

/** Another node, to which this one maintains a connection. */
interface Peer {
  open: Extract<Handshake, object> | undefined
  /** The outbound calls. Undefined after a failed connection attempt, so that calls fail immediately. */
  calls: OutboundCalls | undefined
  retryMs: number
  /** Cuts the backoff short. Set only while waiting for the next attempt. */
  retryNow: (() => void) | undefined
}

/**
 * A stand-in for the `peers` plugin that behaves as its README describes: it performs handshakes, reconnects, and rejects other clusters.
 * Calls use the real framing. A node's host name is its node name.
 */
export class PeerEndpoint implements PeerConnectivity, Transport, NodeCalls {
  readonly problem = undefined
  readonly methods: ServedMethods
  #receiver: TransportReceiver | undefined
  #cluster: string | undefined
  #lastFromMember: PeerHandshake | undefined
  #known: ReadonlyMap<string, PeerAddress> = new Map()
  readonly #callers = new Set<string>()
  readonly #peers = new Map<string, Peer>()
  /** The cluster that each caller named in its handshake. */
  readonly #inbound = new Map<Connection, string | undefined>()
  readonly #handshakeListeners: ((handshake: PeerHandshake) => void)[] = []
  readonly #connectionListeners: ((peer: PeerInfo) => void)[] = []

  constructor(private readonly process: NodeProcess) {
    this.methods = new ServedMethods(this.#name)
    this.methods.serveNodes(() => undefined)
  }

  setMembers(nodes: ReadonlyMap<string, PeerAddress>): void {
    const before = this.#known
    this.#known = nodes
    for (const node of before.keys()) if (!nodes.has(node)) this.#forget(node)
    for (const node of nodes.keys()) this.#peer(node)
  }

  setCluster(cluster: string | undefined): void {
    this.#cluster = cluster
    for (const [connection, other] of this.#inbound) if (this.#refuses(other)) connection.close()
  }

  peers(): readonly PeerInfo[] {
    return [...this.#peers].map(([node, { open }]) => ({ node, isConnected: open !== undefined }))
  }

  reaches(node: string): boolean {
    return this.#peers.get(node)?.open !== undefined
  }

  onHandshake(listener: (handshake: PeerHandshake) => void): void {
    this.#handshakeListeners.push(listener)
    if (this.#lastFromMember !== undefined) listener(this.#lastFromMember)
  }

  onConnection(listener: (peer: PeerInfo) => void): void {
    this.#connectionListeners.push(listener)
  }

  receive(receiver: TransportReceiver): void {
    this.#receiver = receiver
  }

  /** Sends Raft messages. They bypass the connection's ordering, so that they can be dropped, duplicated and reordered. */
  send(node: string, messages: readonly GroupMessage[]): void {
    const { open } = this.#peer(node) ?? {}
    if (open === undefined) return
    const { world, machine } = this.process
    const { connection, callee } = open
    world.counts.messages += messages.length
    world.network.send(machine.id, callee.process.machine.id, () =>
      callee.process.run(() => connection.isClosed || callee.#deliver(this, connection, messages))
    )
  }

  openStream(node: string, header: Buffer): PeerStream {
    const near = new StreamEnd(this.process)
    this.process.world.counts.snapshots++
    this.#connect(node, this.#cluster, handshake => {
      if (typeof handshake === 'string') return near.abort(new Error(`${node} is unreachable`))
      const { connection, callee } = handshake
      const far = new StreamEnd(callee.process)
      connection.doesCalleeNoticeSilence = false
      connection.send(callee.process, () => {
        this.process.world.transferStarted({ from: this.process.machine, to: callee.process.machine })
        callee.#receiver?.streamOpened(this.#name, header, far)
      })
      near.link(connection, far)
      far.link(connection, near)
    })
    return near
  }

  async close(): Promise<void> {}

  /** Reports a node's exit to Raft, whether or not it is true. */
  reportExit(node: string): void {
    this.process.run(() => this.#receiver?.ended(node))
  }

  open(target: PeerTarget, request: NodeCallRequest, listener: NodeCallListener): OutgoingCall {
    if (typeof target === 'string') {
      const refusal = () => new ServerError('AXONIQ-1500', `Node ${target} is not connected`)
      return (
        this.#peer(target)?.calls?.open(request, listener) ??
        new RejectedCall(listener, refusal(), this.process.clock)
      )
    }
    let connection: Connection | undefined
    const calls = this.#connectCalls(
      target.host,
      target.inAnyCluster ? undefined : this.#cluster,
      handshake => {
        if (typeof handshake === 'object') connection = handshake.connection
      }
    )
    return calls.open(request, {
      onMessage: message => listener.onMessage(message),
      onEnd: () => {
        connection?.close()
        listener.onEnd()
      },
      onFail: (error, isUnprocessed) => {
        connection?.close()
        listener.onFail(error, isUnprocessed)
      }
    })
  }

  get #name(): string {
    return this.process.machine.name
  }

  #deliver(sender: PeerEndpoint, connection: Connection, messages: readonly GroupMessage[]): void {
    const accepted = messages.filter(({ group, message }) => {
      if (this.#receiver?.isMember?.(group, message.to) ?? true) return true
      connection.send(sender.process, () => sender.#receiver?.unreachable(this.#name, group))
      return false
    })
    this.#receiver?.received(sender.#name, accepted)
  }

  /** Returns the peer, connecting to it on first use, or undefined if this node has no address for it. */
  #peer(node: string): Peer | undefined {
    if (!this.#peers.has(node) && node !== this.#name && (this.#known.has(node) || this.#callers.has(node))) {
      const peer: Peer = { open: undefined, calls: undefined, retryMs: RETRY_MS_MIN, retryNow: undefined }
      this.#peers.set(node, peer)
      peer.calls = this.#keepConnected(node, peer)
    }
    return this.#peers.get(node)
  }

  #keepConnected(node: string, peer: Peer): OutboundCalls {
    const isCurrent = () => this.#peers.get(node) === peer
    const calls = this.#connectCalls(node, this.#cluster, handshake => {
      if (!isCurrent()) {
        if (typeof handshake === 'object') handshake.connection.close()
      } else if (typeof handshake === 'string') {
        peer.calls = undefined
        if (handshake === 'ended') this.#receiver?.ended(node)
        else this.#receiver?.unreachable(node, undefined)
        this.#retryLater(node, peer)
      } else {
        Object.assign(peer, { open: handshake, calls, retryMs: RETRY_MS_MIN })
        handshake.connection.onClose(this.process, () => {
          if (!isCurrent()) return
          peer.open = undefined
          peer.calls = this.#keepConnected(node, peer)
          this.#receiver?.unreachable(node, undefined)
          this.#notify(node, false)
        })
        this.#notify(node, true)
      }
    })
    return calls
  }

  #retryLater(node: string, peer: Peer): void {
    const retryNow = () => {
      timer.cancel()
      peer.retryNow = undefined
      if (this.#peers.get(node) === peer) this.#keepConnected(node, peer)
    }
    const timer = this.process.later(peer.retryMs, retryNow)
    peer.retryNow = retryNow
    peer.retryMs = Math.min(2 * peer.retryMs, RETRY_MS_MAX)
  }

  #forget(node: string): void {
    const { open } = this.#peers.get(node) ?? {}
    this.#peers.delete(node)
    if (open === undefined) return
    // Data that was sent earlier is still delivered.
    open.connection.send(open.callee.process, () => open.connection.close())
    this.#notify(node, false)
  }

  #notify(node: string, isConnected: boolean): void {
    for (const listener of this.#connectionListeners) listener({ node, isConnected })
  }

  /** Connects to a node. Calls can be opened on the result immediately, and are queued until the handshake completes. */
  #connectCalls(
    node: string,
    cluster: string | undefined,
    done: (handshake: Handshake) => void
  ): OutboundCalls {
    let carry: (buffers: readonly Buffer[]) => boolean
    const { clock } = this.process
    const calls = new OutboundCalls(
      { write: buffers => carry(buffers) },
      { node, clock, log: silentLogger },
      false
    )
    this.#connect(node, cluster, handshake => {
      if (typeof handshake === 'string') calls.onBroken('there is no connection')
      else {
        const { connection, callee } = handshake
        const served = new InboundCalls(
          { write: carrier(connection, this.process, calls) },
          {
            node: this.#name,
            clock: callee.process.clock,
            log: callee.process.machine.log,
            methods: callee.methods
          }
        )
        carry = carrier(connection, callee.process, served)
        connection.onClose(this.process, () => calls.onBroken('the connection broke'))
        connection.onClose(callee.process, () => served.onBroken('the connection broke'))
        calls.onDrain()
      }
      done(handshake)
    })
    return calls
  }

  /** Connects to a node, and calls `done` exactly once in this process. */
  #connect(node: string, cluster: string | undefined, done: (handshake: Handshake) => void): void {
    const { world, machine } = this.process
    let isDone = false
    const finish = (handshake: Handshake) => {
      if (isDone) return
      isDone = true
      timeout.cancel()
      done(handshake)
    }
    const timeout = this.process.later(CONNECT_TIMEOUT_MS, () => finish('failed'))
    world.clock.after(world.networkLatencyMs(), () => {
      const target = world.machine(node)
      const isCut =
        world.network.isBlocked(machine.id, target.id) || world.network.isBlocked(target.id, machine.id)
      if (isCut || !target.hasPower) return
      const callee = target.server?.endpoint
      if (callee === undefined) return this.process.run(() => finish('ended'))
      const connection = new Connection(this.process, callee.process)
      connection.onClose(this.process, () => finish('failed'))
      callee.process.run(() => {
        if (connection.isClosed || !callee.#accept(connection, cluster)) return connection.close()
        connection.send(this.process, () => (isDone ? connection.close() : finish({ connection, callee })))
      })
    })
  }

  #accept(connection: Connection, cluster: string | undefined): boolean {
    const node = connection.caller.machine.name
    const handshake = { node, cluster, address: { host: node, port: INTERNAL_PORT }, target: this.#name }
    this.#callers.add(node)
    if (cluster !== undefined) this.#lastFromMember = handshake
    for (const listener of this.#handshakeListeners) listener(handshake)
    if (this.#refuses(cluster)) return false
    this.#inbound.set(connection, cluster)
    connection.onClose(this.process, () => this.#inbound.delete(connection))
    this.#peers.get(node)?.retryNow?.()
    return true
  }

  #refuses(cluster: string | undefined): boolean {
    return cluster !== undefined && this.#cluster !== undefined && cluster !== this.#cluster
  }
}

/** Returns a function that writes frames to the channel at the other end of the connection. */
function carrier(connection: Connection, to: NodeProcess, channel: InboundCalls | OutboundCalls) {
  const reader = new FrameReader((bytes, start, end) => channel.onFrame(parseFrameHeader(bytes, start, end)))
  return (buffers: readonly Buffer[]): boolean => {
    const bytes = Buffer.concat(buffers)
    connection.send(to, () => reader.read(bytes))
    return true
  }
}
