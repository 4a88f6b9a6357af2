import type { TransportReceiver } from '../../../src/consensus/index.js'
import type { Clock, Logger } from '../../../src/kernel/index.js'
import {
  type CallCounters,
  encodeMemberNotFound,
  type Hello,
  Lane,
  type ServedMethods
} from '../../../src/peers/index.js'
import { type CallStats, sumCallStats } from '../calls/call-stats.js'
import { TransferStream } from '../raft/transfer-stream.js'
import type { FrameSocket } from '../sockets/frame-socket.js'
import type { LocalIdentity } from '../sockets/identity.js'
import { InboundCallLane } from './inbound-call-lane.js'
import type { InboundStats, LaneHandler } from './inbound-connection.js'
import { InboundRaftLane, type InboundRaftLaneOptions } from './inbound-raft-lane.js'

export interface InboundLanesOptions extends InboundRaftLaneOptions {
  readonly identity: LocalIdentity
  readonly clock: Clock
  readonly log: Logger
  readonly methods: ServedMethods
  /** A call connection is closed if the caller sends nothing for this long. */
  readonly silentMsMax: number
}

/** Creates the handler for each inbound connection according to its lane. */
export class InboundLanes {
  readonly #calls = new Set<InboundCallLane>()
  readonly #counters: CallCounters = { calls: 0, failed: 0 }

  constructor(private readonly options: InboundLanesOptions) {}

  get callStats(): CallStats {
    return sumCallStats(this.#counters, [...this.#calls])
  }

  serve(hello: Hello, frames: FrameSocket, stats: InboundStats): LaneHandler {
    const { lane } = hello
    if (lane === Lane.snapshot) return serveTransfer(frames, hello, this.options.receiver())
    if (lane === Lane.messages || lane === Lane.data) return this.#serveCalls(hello.node, frames)
    const { node, incarnation } = this.options.identity
    return new InboundRaftLane(hello.node, this.options, {
      stats,
      refuse: members => void frames.write(encodeMemberNotFound({ node, incarnation, members }))
    })
  }

  #serveCalls(node: string, frames: FrameSocket): LaneHandler {
    const options = { ...this.options, node, counters: this.#counters }
    const lane = new InboundCallLane(frames, options, closed => this.#calls.delete(closed))
    this.#calls.add(lane)
    return lane
  }
}

/** Serves a state transfer that a peer has initiated. */
function serveTransfer(
  frames: FrameSocket,
  { node, header }: Hello,
  receiver: TransportReceiver | undefined
): LaneHandler {
  const stream = new TransferStream(() => {})
  stream.attach(frames, error => frames.refuse(error))
  stream.onDrain()
  // The header is a view of the first frame, so it is copied in case the receiver retains it.
  if (receiver !== undefined) receiver.streamOpened(node, Buffer.from(header), stream)
  else stream.abort(new Error('Raft is not running on this node, which is starting or stopping'))
  return {
    onFrame: frame => stream.onFrame(frame),
    onDrain: () => stream.onDrain(),
    onEnd: () => stream.abort(new Error(`The state transfer stream from node ${node} was interrupted`))
  }
}
