import type { TransportReceiver } from '../../../src/consensus/index.js'
import type { Clock, Logger } from '../../../src/kernel/index.js'
import {
  type CallCounters,
  type CallLimits,
  encodeGone,
  type Hello,
  Lane,
  type ServedMethods
} from '../../../src/peers/index.js'
import type { LocalIdentity } from '../sockets/identity.js'
import { InboundCallLane } from './inbound-call-lane.js'
import type { InboundConnection, InboundStats, LaneHandler } from './inbound-connection.js'
import { InboundRaftLane } from './inbound-raft-lane.js'
import { InboundTransfer } from './inbound-transfer.js'

export interface InboundLanesOptions {
  readonly identity: LocalIdentity
  readonly clock: Clock
  readonly log: Logger
  /** Returns the receiver of Raft messages, if there currently is one. */
  readonly receiver: () => TransportReceiver | undefined
  readonly methods: ServedMethods
  readonly limits: Partial<CallLimits>
  /** Maximum size of a message, which may arrive in fragments. */
  readonly messageBytesMax: number
  /** A call connection is closed if the caller sends nothing for this long. */
  readonly silentMsMax: number
}

export interface InboundCallStats extends CallCounters {
  readonly open: number
  readonly waitingBytes: number
  readonly heldBytes: number
}

/** Creates the handler for each inbound connection according to its lane. */
export class InboundLanes {
  readonly #calls = new Set<InboundCallLane>()
  readonly #counters: CallCounters = { calls: 0, failed: 0 }

  constructor(private readonly options: InboundLanesOptions) {}

  get callStats(): InboundCallStats {
    const sum = (field: 'openCalls' | 'waitingBytes' | 'heldBytes') =>
      [...this.#calls].reduce((total, { calls }) => total + calls[field], 0)
    const open = sum('openCalls')
    return { ...this.#counters, open, waitingBytes: sum('waitingBytes'), heldBytes: sum('heldBytes') }
  }

  serve(hello: Hello, socket: InboundConnection, stats: InboundStats): LaneHandler {
    const { lane } = hello
    if (lane === Lane.snapshot) return new InboundTransfer(socket, hello, this.options.receiver())
    if (lane === Lane.messages || lane === Lane.data) return this.#serveCalls(hello.node, socket)
    const { node, incarnation } = this.options.identity
    return new InboundRaftLane(hello.node, this.options, {
      stats,
      refuse: members => void socket.write(encodeGone({ node, incarnation, members }))
    })
  }

  #serveCalls(node: string, socket: InboundConnection): LaneHandler {
    const options = { ...this.options, ...this.options.limits, node, counters: this.#counters }
    const lane = new InboundCallLane(socket, options, closed => this.#calls.delete(closed))
    this.#calls.add(lane)
    return lane
  }
}
