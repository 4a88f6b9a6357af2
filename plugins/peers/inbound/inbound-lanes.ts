import { FrameAssembler, type GroupMessage, type TransportReceiver } from '../../../src/consensus/index.js'
import type { Clock, Logger, Timer } from '../../../src/kernel/index.js'
import {
  type CallCounters,
  encodeMemberNotFound,
  FrameKind,
  type GroupMember,
  type Hello,
  InboundCalls,
  type InboundCallsOptions,
  Lane,
  type ParsedFrame,
  type ServedMethods
} from '../../../src/peers/index.js'
import { type CallStats, sumCallStats } from '../calls/call-stats.js'
import { TransferStream } from '../raft/transfer-stream.js'
import type { FrameSocket } from '../sockets/frame-socket.js'
import type { LocalIdentity } from '../sockets/handshake.js'
import type { InboundStats, LaneHandler } from './inbound-connection.js'

export interface InboundLanesOptions {
  /** Returns the receiver of Raft messages, if there currently is one. */
  readonly receiver: () => TransportReceiver | undefined
  /** Called after the last message of a connection from `node`. */
  readonly onRaftLaneClosed: (node: string) => void
  /** See `PeerLocator.sighted`. */
  readonly onSighted: (hello: Hello, ip: string | undefined) => () => void
  /** Maximum size of a message that arrives in chunks. */
  readonly messageBytesMax: number
  readonly identity: LocalIdentity
  readonly clock: Clock
  readonly log: Logger
  readonly methods: ServedMethods
  /** A call connection is closed if the caller sends nothing for this long. Callers ping at a shorter interval. */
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
    if (lane === Lane.messages || lane === Lane.data) return this.#serveCalls(hello, frames)
    return new InboundRaftLane(hello.node, frames, stats, this.options)
  }

  #serveCalls(hello: Hello, frames: FrameSocket): LaneHandler {
    const options = { ...this.options, node: hello.node, counters: this.#counters }
    // A member has one such connection, which is closed as soon as it goes silent. So it shows where the member is now.
    const isSighting = hello.lane === Lane.messages && hello.target !== ''
    const onGone = isSighting ? this.options.onSighted(hello, ownIpOf(hello, frames)) : undefined
    const lane = new InboundCallLane(frames, options, closed => {
      this.#calls.delete(closed)
      onGone?.()
    })
    this.#calls.add(lane)
    return lane
  }
}

/** Returns the caller's IP address, or undefined if the connection may come from a proxy or a NAT gateway, which must never be dialled. */
function ownIpOf({ source }: Hello, { remote }: FrameSocket): string | undefined {
  return source === remote?.text ? remote?.ip : undefined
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

const CHECKS = 3

/** Serves the calls that a peer makes on one inbound connection. */
class InboundCallLane extends InboundCalls implements LaneHandler {
  readonly #idleTimer: Timer
  #bytesRead = 0
  #silentChecks = 0

  constructor(
    private readonly frames: FrameSocket,
    options: InboundCallsOptions & InboundLanesOptions,
    private readonly onClosed: (lane: InboundCallLane) => void
  ) {
    super({ write: buffers => frames.writeAll(buffers) }, options)
    this.#idleTimer = options.clock.every(options.silentMsMax / CHECKS, () => this.#check())
  }

  onEnd(): void {
    this.#idleTimer.cancel()
    this.onBroken('the connection was closed')
    this.onClosed(this)
  }

  /** Closes a silent connection. It takes several idle checks in a row, so that a pause of this process is not blamed on the caller. */
  #check(): void {
    const { bytesRead } = this.frames
    if (bytesRead > this.#bytesRead) this.#silentChecks = 0
    else if (++this.#silentChecks >= CHECKS)
      this.frames.refuse(new Error('The connection timed out because the caller sent nothing'))
    this.#bytesRead = bytesRead
  }
}

/** Unknown member ids are remembered so that each is reported to the sender only once. The set is cleared when it reaches this size. */
const REFUSED_MAX = 1024

/** Passes the Raft messages that a peer sends on one lane to the Raft driver. */
class InboundRaftLane implements LaneHandler {
  readonly #assembler: FrameAssembler
  readonly #refused = new Set<string>()

  constructor(
    private readonly node: string,
    private readonly frames: FrameSocket,
    private readonly stats: InboundStats,
    private readonly options: InboundLanesOptions
  ) {
    this.#assembler = new FrameAssembler(options)
  }

  onFrame(frame: ParsedFrame): void {
    this.stats.frames++
    const messages = this.#dropMisaddressed(this.#read(frame))
    if (messages.length === 0) return
    this.options.receiver()?.received(this.node, messages)
  }

  onEnd(): void {
    this.options.onRaftLaneClosed(this.node)
  }

  #read({ kind, body, bytes }: ParsedFrame): readonly GroupMessage[] {
    if (kind === FrameKind.messages) return this.#assembler.messages(body, bytes)
    if (kind !== FrameKind.chunk) return []
    const message = this.#assembler.chunk(body)
    return message === undefined ? [] : [message]
  }

  /** Drops messages addressed to a former member, so that this node's current member never sees them. Notifies the sender. */
  #dropMisaddressed(messages: readonly GroupMessage[]): readonly GroupMessage[] {
    const receiver = this.options.receiver()
    const isMember = ({ group, message }: GroupMessage) => receiver?.isMember?.(group, message.to) ?? true
    if (messages.every(isMember)) return messages
    const misaddressed = messages.filter(message => !isMember(message))
    const members = misaddressed
      .map(({ group, message }) => ({ group, id: message.to }))
      .filter(member => this.#isNew(member))
    const { node, incarnation } = this.options.identity
    if (members.length > 0) this.frames.write(encodeMemberNotFound({ node, incarnation, members }))
    return messages.filter(isMember)
  }

  #isNew({ group, id }: GroupMember): boolean {
    const key = `${group}/${id}`
    if (this.#refused.has(key)) return false
    if (this.#refused.size >= REFUSED_MAX) this.#refused.clear()
    this.#refused.add(key)
    return true
  }
}
