import { type Clock, type Scheduler, silentLogger, systemClock } from '../../src/kernel/index.js'
import {
  type CallCounters,
  type CallLimits,
  FrameReader,
  InboundCalls,
  type NodeCallListener,
  type NodeCallRequest,
  type NodeCalls,
  OutboundCalls,
  type OutgoingCall,
  type PeerTarget,
  parseFrameHeader,
  RejectedCall,
  ServedMethods
} from '../../src/peers/index.js'
import type { GrpcMethod } from '../../src/wire/grpc/index.js'
import { ServerError } from '../../src/wire/index.js'

/** Nodes in one process that call each other with the real peer protocol, but without sockets. */
export class LinkedNodes {
  /** Whether calls across clusters get through. A node uses them to find out that quorum-loss recovery has abandoned its cluster. */
  reachesOtherClusters = true
  readonly #nodes = new Map<string, LinkedNode>()
  readonly #cuts = new Set<string>()

  constructor(
    names: readonly string[],
    private readonly limits: Partial<CallLimits> & { scheduler?: Scheduler } = {},
    private readonly clock: Clock = systemClock
  ) {
    for (const name of names) this.add(name)
  }

  add(name: string): void {
    this.#nodes.set(name, { methods: new ServedMethods(name), served: [], pipes: new Map() })
  }

  /** Simulates a restart of the node. Its methods must be registered again. */
  replace(name: string): void {
    this.stop(name)
    this.add(name)
  }

  /** Adds methods that other nodes may call on this one. */
  serve(name: string, methods: readonly GrpcMethod[]): void {
    const node = this.nodeOf(name)
    node.served.push(...methods)
    node.methods.serveNodes(() => node.served)
  }

  methodsOf(name: string): ServedMethods {
    return this.nodeOf(name).methods
  }

  /** Returns the interface through which the named node calls other nodes. */
  callsOf(name: string): NodeCalls {
    return { open: (target, request, listener) => this.#open(name, target, request, listener) }
  }

  /** Breaks the connections between two nodes in both directions. Calls fail until `mend` is called. */
  cut(a: string, b: string): void {
    this.#cuts.add(pairOf(a, b))
    for (const [from, to] of [
      [a, b],
      [b, a]
    ] as const) {
      const { pipes } = this.nodeOf(from)
      for (const lane of ['messages', 'data']) {
        pipes.get(`${to}/${lane}`)?.break()
        pipes.delete(`${to}/${lane}`)
      }
    }
  }

  mend(a: string, b: string): void {
    this.#cuts.delete(pairOf(a, b))
  }

  /** Disconnects the node from all others, as if its process had exited. */
  stop(name: string): void {
    for (const other of this.#nodes.keys()) if (other !== name) this.cut(name, other)
  }

  start(name: string): void {
    for (const other of this.#nodes.keys()) if (other !== name) this.mend(name, other)
  }

  /** Returns the connection on which `from` calls `to`. */
  pipeOf(from: string, to: string, lane: 'messages' | 'data' = 'messages'): MemoryPipe {
    const { pipes } = this.nodeOf(from)
    const key = `${to}/${lane}`
    let pipe = pipes.get(key)
    if (pipe === undefined) {
      pipe = new MemoryPipe(from, to, this.nodeOf(to).methods, { ...this.limits, clock: this.clock })
      pipes.set(key, pipe)
    }
    return pipe
  }

  private nodeOf(name: string): LinkedNode {
    const node = this.#nodes.get(name)
    if (node === undefined) throw new Error(`Unknown node ${name}`)
    return node
  }

  #open(
    from: string,
    target: PeerTarget,
    request: NodeCallRequest,
    listener: NodeCallListener
  ): OutgoingCall {
    const to = typeof target === 'string' ? target : target.host
    const isLost = typeof target !== 'string' && target.inAnyCluster && !this.reachesOtherClusters
    if (isLost || !this.#nodes.has(to) || this.#cuts.has(pairOf(from, to)))
      return new RejectedCall(
        listener,
        new ServerError('AXONIQ-1500', `Node ${to} is not connected`),
        this.clock
      )
    return this.pipeOf(from, to, request.lane).calls.open(request, listener)
  }
}

/** Links the named nodes and serves their methods. A call to an address reaches the node whose name is the address's host. */
export function linkNodes(
  names: readonly string[],
  services: Readonly<Record<string, readonly GrpcMethod[]>> = {},
  limits: Partial<CallLimits> = {}
): LinkedNodes {
  const nodes = new LinkedNodes(names, limits)
  for (const [name, methods] of Object.entries(services)) nodes.serve(name, methods)
  return nodes
}

interface LinkedNode {
  readonly methods: ServedMethods
  readonly served: GrpcMethod[]
  readonly pipes: Map<string, MemoryPipe>
}

const FLIGHT_BYTES_MAX = 1024 * 1024

/** An in-memory connection on which one node calls another. */
export class MemoryPipe {
  readonly calls: OutboundCalls
  readonly served: InboundCalls
  readonly counters: CallCounters = { calls: 0, failed: 0 }
  /** Number of writes by the calling node. */
  writes = 0
  /** Whether written bytes are held back. `release` delivers them. */
  isStuck = false
  #isBroken = false
  readonly #waiting: (() => void)[] = []

  constructor(
    from: string,
    to: string,
    methods: ServedMethods,
    limits: Partial<CallLimits> & { clock: Clock; scheduler?: Scheduler }
  ) {
    const log = silentLogger
    const there = this.#reader(() => this.served)
    const back = this.#reader(() => this.calls)
    const link = (reader: FrameReader, sender: () => Channel) => ({
      write: (buffers: readonly Buffer[]) => this.#carry(buffers, reader, sender)
    })
    this.calls = new OutboundCalls(
      link(there, () => this.calls),
      { ...limits, node: to, log, counters: this.counters },
      true
    )
    this.served = new InboundCalls(
      link(back, () => this.served),
      { ...limits, node: from, log, methods }
    )
  }

  break(): void {
    this.#isBroken = true
    this.calls.onBroken('the connection broke')
    this.served.onBroken('the connection broke')
  }

  release(): void {
    this.isStuck = false
    for (const arrive of this.#waiting.splice(0)) arrive()
  }

  #reader(channel: () => Channel): FrameReader {
    return new FrameReader((bytes, start, end) => channel().onFrame(parseFrameHeader(bytes, start, end)))
  }

  #carry(buffers: readonly Buffer[], reader: FrameReader, sender: () => Channel): boolean {
    const bytes = Buffer.concat(buffers)
    if (sender() === this.calls) this.writes++
    const isBehind = bytes.length > FLIGHT_BYTES_MAX || this.isStuck
    const arrive = () => {
      if (this.#isBroken) return
      reader.read(bytes)
      if (isBehind) sender().onDrain()
    }
    this.calls.clock.defer(() => (this.isStuck ? this.#waiting.push(arrive) : arrive()))
    return !isBehind
  }
}

type Channel = OutboundCalls | InboundCalls

function pairOf(a: string, b: string): string {
  return [a, b].sort().join(' ')
}
