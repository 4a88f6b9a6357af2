import { formatAddress } from '../../../src/kernel/index.js'
import {
  type CallChannelOptions,
  type CallCounters,
  FrameKind,
  Lane,
  type NodeCallListener,
  type NodeCallRequest,
  type NodeCalls,
  OutboundCalls,
  type OutgoingCall,
  type PeerTarget,
  RejectedCall
} from '../../../src/peers/index.js'
import { ServerError } from '../../../src/wire/index.js'
import type { DisconnectKind } from '../sockets/peer-connection.js'
import {
  type OutboundOptions,
  ReconnectingConnection,
  type ReconnectOptions
} from '../sockets/reconnecting-connection.js'
import { type CallStats, sumCallStats } from './call-stats.js'

export interface PeerCallsOptions extends OutboundOptions {
  readonly messageBytesMax: number
}

interface PeerLanes {
  readonly messages: CallLane
  readonly data: CallLane
  readonly counters: CallCounters
}

/** Maximum number of nodes that can be called by address at the same time. */
const ADDRESSES_MAX = 64
/** Marks the keys of connections opened with `inAnyCluster`. `stats` omits them, because the same node is also listed by name. */
const ANY_CLUSTER = ' (any cluster)'
const IDLE_MS = 10_000

/** Makes calls to all peers. Each peer gets two connections, so that a command never queues behind a megabyte of events. */
export class PeerCalls implements NodeCalls {
  readonly #nodes = new Map<string, PeerLanes>()
  /** Connections by address, which a joining node uses because it knows no node names yet. They are closed when idle. */
  readonly #addresses = new Map<string, PeerLanes>()
  #isClosed = false

  constructor(private readonly options: PeerCallsOptions) {}

  /** The nodes that have been called by name. */
  get nodes(): Iterable<string> {
    return this.#nodes.keys()
  }

  /** Statistics by node name or address. */
  get stats(): ReadonlyMap<string, CallStats> {
    const addresses = [...this.#addresses].filter(([name]) => !name.endsWith(ANY_CLUSTER))
    return new Map([...this.#nodes, ...addresses].map(([node, lanes]) => [node, statsOf(lanes)]))
  }

  open(target: PeerTarget, request: NodeCallRequest, listener: NodeCallListener): OutgoingCall {
    const lanes = this.#find(target)
    if (lanes instanceof ServerError) return new RejectedCall(listener, lanes)
    return lanes[request.lane ?? 'messages'].open(request, listener)
  }

  /** Returns whether the node is connected, or undefined if it has never been called. */
  isConnected(node: string): boolean | undefined {
    return this.#nodes.get(node)?.messages.isConnected
  }

  /** Connects to a node ahead of the first call. */
  connect(node: string): void {
    if (this.#isClosed) return
    const { messages, data } = this.#byName(node)
    messages.connect()
    data.connect()
  }

  /** Skips any reconnection backoff. Called when the peer has contacted this node and is therefore alive. */
  wake(node: string): void {
    const lanes = this.#nodes.get(node)
    lanes?.messages.wake()
    lanes?.data.wake()
  }

  forget(node: string): void {
    const lanes = this.#nodes.get(node)
    this.#nodes.delete(node)
    if (lanes !== undefined) close(lanes)
  }

  close(): void {
    this.#isClosed = true
    for (const lanes of [...this.#nodes.values(), ...this.#addresses.values()]) close(lanes)
    this.#nodes.clear()
    this.#addresses.clear()
  }

  #find(target: PeerTarget): PeerLanes | ServerError {
    if (this.#isClosed) return new ServerError('AXONIQ-1500', 'This node is shutting down')
    if (typeof target !== 'string') return this.#byAddress(target)
    if (target === this.options.identity.node)
      return new ServerError('AXONIQ-1500', `Node ${target} cannot call itself`)
    return this.#byName(target)
  }

  #byName(node: string): PeerLanes {
    let lanes = this.#nodes.get(node)
    if (lanes === undefined) {
      const { addressOf, retryMsMax, onChange } = this.options
      const destination = {
        target: node,
        address: () => addressOf(node),
        retryMsMax,
        onChange: () => onChange(node)
      }
      lanes = this.#createLanes(node, destination)
      this.#nodes.set(node, lanes)
    }
    return lanes
  }

  #byAddress(address: Exclude<PeerTarget, string>): PeerLanes | ServerError {
    const name = formatAddress(address.host, address.port) + (address.inAnyCluster ? ANY_CLUSTER : '')
    let lanes = this.#addresses.get(name)
    if (lanes !== undefined) return lanes
    if (this.#addresses.size >= ADDRESSES_MAX)
      return new ServerError(
        'AXONIQ-1900',
        `The limit of ${ADDRESSES_MAX} nodes called by address has been reached`
      )
    lanes = this.#createLanes(name, {
      ...(address.inAnyCluster && { identity: { ...this.options.identity, cluster: undefined } }),
      target: '',
      address: () => address,
      retryMsMax: undefined,
      onChange: () => {}
    })
    this.#addresses.set(name, lanes)
    if (this.#addresses.size === 1) this.#closeIdle()
    return lanes
  }

  #createLanes(
    node: string,
    destination: Pick<CallLaneOptions, 'target' | 'address' | 'retryMsMax' | 'onChange'>
  ): PeerLanes {
    const { messageBytesMax, log } = this.options
    const counters = { calls: 0, failed: 0 }
    const calls = { messageBytesMax, node, log, counters }
    const createLane = (lane: Lane) => new CallLane({ ...this.options, ...destination, lane, calls })
    return { messages: createLane(Lane.messages), data: createLane(Lane.data), counters }
  }

  #closeIdle(): void {
    const before = new Map([...this.#addresses].map(([name, { counters }]) => [name, counters.calls]))
    this.options.clock.after(IDLE_MS, () => {
      for (const [name, lanes] of this.#addresses) {
        const { openCalls, calls } = statsOf(lanes)
        if (openCalls > 0 || calls !== before.get(name)) continue
        this.#addresses.delete(name)
        close(lanes)
      }
      if (this.#addresses.size > 0) this.#closeIdle()
    })
  }
}

function statsOf({ messages, data, counters }: PeerLanes): CallStats {
  return sumCallStats(
    counters,
    [messages, data].flatMap(({ calls }) => calls ?? [])
  )
}

function close({ messages, data }: PeerLanes): void {
  messages.close()
  data.close()
}

interface CallLaneOptions extends ReconnectOptions {
  readonly calls: CallChannelOptions
  /** Called when `isConnected` may have changed. */
  readonly onChange: () => void
}

/** Makes calls to one node on one lane. Calls are queued while the lane connects, and fail fast once a connection attempt has failed. */
class CallLane {
  readonly #connection: ReconnectingConnection
  #calls: OutboundCalls | undefined
  /** Why the last connection attempt failed. */
  #failure: string | undefined
  #isOpen = false

  constructor(private readonly options: CallLaneOptions) {
    this.#connection = new ReconnectingConnection(options, {
      onAttempt: () => this.#onAttempt(),
      onOpen: () => {
        this.#failure = undefined
        this.#isOpen = true
        this.#calls?.onDrain()
        options.onChange()
      },
      onFrame: frame => {
        if (frame.kind === FrameKind.gone)
          this.#failure = 'a different node, or a new process of the same node, is listening at its address'
        else this.#calls?.onFrame(frame)
      },
      onDrain: () => this.#calls?.onDrain(),
      onLost: (kind, reason) => this.#onLost(kind, reason ?? this.#failure ?? `connection failure (${kind})`)
    })
  }

  get isConnected(): boolean {
    return this.#isOpen
  }

  /** The calls on the current connection. Undefined between connection attempts. */
  get calls(): OutboundCalls | undefined {
    return this.#calls
  }

  connect(): void {
    this.#connection.connect()
  }

  /** Reconnects immediately because the peer has contacted this node. New calls are queued for that attempt. */
  wake(): void {
    if (this.#connection.state !== 'waiting') return
    this.#failure = undefined
    this.#connection.wake()
  }

  open(request: NodeCallRequest, listener: NodeCallListener): OutgoingCall {
    this.connect()
    const { calls, retryMsMax } = this.options
    const isTrying = this.#failure === undefined || retryMsMax === undefined
    if (this.#calls !== undefined && isTrying) return this.#calls.open(request, listener)
    const message = `Node ${calls.node} is not connected: ${this.#failure ?? 'the connection was closed'}`
    return new RejectedCall(listener, new ServerError('AXONIQ-1500', message))
  }

  close(): void {
    this.#isOpen = false
    this.#connection.close()
    this.#calls?.onBroken('this node closed the connection')
    this.#calls = undefined
  }

  #onAttempt(): void {
    const link = { write: (buffers: readonly Buffer[]) => this.#connection.writeAll(buffers) }
    this.#calls = new OutboundCalls(link, this.options.calls, false)
  }

  #onLost(kind: DisconnectKind, reason: string): void {
    const calls = this.#calls
    this.#calls = undefined
    // The first reconnection attempt is immediate, so calls are queued for it instead of failing. That is futile if the peer has gone silent,
    // and they would wait for a second timeout.
    this.#failure = this.#isOpen && kind !== 'silent' ? undefined : reason
    this.#isOpen = false
    calls?.onBroken(reason)
    this.options.onChange()
  }
}
