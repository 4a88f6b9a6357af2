import {
  type GroupMessage,
  MessageType,
  packFrames,
  type TransportReceiver
} from '../../../src/consensus/index.js'
import type { Logger } from '../../../src/kernel/index.js'
import {
  decodeMemberNotFound,
  FrameKind,
  Lane,
  type MemberNotFoundNotice,
  type ParsedFrame,
  type Welcome
} from '../../../src/peers/index.js'
import type { DisconnectKind } from '../sockets/peer-connection.js'
import {
  type ConnectionState,
  ReconnectingConnection,
  type ReconnectOptions
} from '../sockets/reconnecting-connection.js'
import { LaneQueue } from './lane-queue.js'

export interface RaftPeerOptions extends Omit<RaftLaneOptions, 'lane' | 'queuesWhileDown'> {
  readonly log: Logger
  readonly receiver: () => TransportReceiver | undefined
  /** Called when `isConnected` may have changed. */
  readonly onChange: () => void
}

/** Share of `queueBytesMax` for acks and votes. These messages are small, so a full queue means that the peer has stopped reading. */
const CONTROL_SHARE = 1 / 8

/** The two Raft connections to one peer. Appends use a separate connection, so that they never delay heartbeats, votes and acks. */
export class RaftPeer {
  readonly control: RaftLane
  readonly bulk: RaftLane
  /** Groups whose dropped messages have already been reported to Raft. Cleared when the queues have drained. */
  readonly #reported = new Set<number>()
  #incarnation = 0
  #isDown = false
  #isEndReported = false
  #refused = 0

  constructor(private readonly options: RaftPeerOptions) {
    const controlBytesMax = Math.ceil(options.queueBytesMax * CONTROL_SHARE)
    this.control = this.#lane({
      ...options,
      lane: Lane.control,
      queuesWhileDown: true,
      queueBytesMax: controlBytesMax
    })
    this.bulk = this.#lane({ ...options, lane: Lane.bulk, queuesWhileDown: false })
  }

  /** Number of messages dropped because a queue was full or there was no connection. */
  get dropped(): number {
    return this.#refused + this.control.stats.dropped + this.bulk.stats.dropped
  }

  get isConnected(): boolean {
    return this.control.state === 'open' && this.bulk.state === 'open'
  }

  send(messages: readonly GroupMessage[]): void {
    for (const message of messages) {
      const lane = this.#laneOf(message)
      if (lane.add(message)) continue
      // Flushing may free up space in the queue.
      lane.flush()
      if (!lane.add(message)) this.#refuse(message.group)
    }
    this.control.flush()
    this.bulk.flush()
  }

  /** Skips any reconnection backoff, because the peer has contacted this node and is therefore alive. */
  wake(): void {
    this.control.connection.wake()
    this.bulk.connection.wake()
  }

  /** Called when a Raft connection from the peer has closed. Its last messages may have arrived after the exit was reported. */
  inboundClosed(): void {
    if (this.#isEndReported) this.#notify(receiver => receiver.ended(this.options.target))
  }

  close(): void {
    this.control.close()
    this.bulk.close()
  }

  #lane(options: RaftLaneOptions): RaftLane {
    const lane: RaftLane = new RaftLane(options, {
      onOpen: welcome => this.#onOpen(welcome),
      onLost: (kind, reason) => this.#onLost(kind, reason, lane.connection.dialled),
      onDrained: () => {
        if (this.#reported.size > 0 && this.control.isIdle && this.bulk.isIdle) this.#reported.clear()
      },
      onGone: gone => this.#onGone(gone)
    })
    return lane
  }

  #laneOf({ message: { type } }: GroupMessage): RaftLane {
    return type === MessageType.append || type === MessageType.snapshot || type === MessageType.propose
      ? this.bulk
      : this.control
  }

  #refuse(group: number): void {
    this.#refused++
    if (this.#reported.has(group)) return
    this.#reported.add(group)
    this.#notify(receiver => receiver.unreachable(this.options.target, group))
  }

  #onOpen({ incarnation }: Welcome): void {
    const { target, log } = this.options
    // A new incarnation means that the peer has restarted. Report the exit of the old process if that has not been done yet.
    if (this.#incarnation !== 0 && this.#incarnation !== incarnation && !this.#isEndReported)
      this.#notify(receiver => receiver.ended(target))
    this.#incarnation = incarnation
    if (!this.isConnected) return
    this.options.onChange()
    log.info({ node: target, incarnation }, 'connected to peer')
    this.#isDown = false
    this.#isEndReported = false
  }

  #onLost(kind: DisconnectKind, reason: string | undefined, address: string | undefined): void {
    const { target, log, onChange } = this.options
    onChange()
    if (!this.#isDown) {
      this.#isDown = true
      log.warn({ node: target, address, kind, reason }, 'no connection to peer')
      this.#notify(receiver => receiver.unreachable(target, undefined))
    }
    // While the control connection is open, the peer may be running and merely not accept new connections.
    if (kind !== 'refused' || this.#isEndReported || this.control.state === 'open') return
    this.#isEndReported = true
    this.#notify(receiver => receiver.ended(target))
  }

  #onGone({ node, incarnation, members }: MemberNotFoundNotice): void {
    const { target, log } = this.options
    if (members.length === 0) {
      const fields = { node: target, found: node, incarnation }
      log.warn(
        fields,
        "a different node, or a new process of the same node, is listening at the peer's address"
      )
    }
    for (const { group, id } of members) {
      log.warn({ node: target, group, id }, 'peer reports that it does not host the addressed group member')
      this.#notify(receiver => receiver.unreachable(target, group))
    }
  }

  /** Notifies the receiver asynchronously, because the caller may be in the middle of a Raft round. */
  #notify(callback: (receiver: TransportReceiver) => void): void {
    queueMicrotask(() => {
      const receiver = this.options.receiver()
      if (receiver !== undefined) callback(receiver)
    })
  }
}

interface RaftLaneOptions extends ReconnectOptions {
  readonly queueBytesMax: number
  /** Whether messages are queued while disconnected. They are dropped if the next connection attempt fails. */
  readonly queuesWhileDown: boolean
}

interface RaftLaneEvents {
  onOpen(welcome: Welcome): void
  /** Called when the connection was lost or could not be established. Queued messages have been dropped. */
  onLost(kind: DisconnectKind, reason: string | undefined): void
  /** Called when the queue has drained. */
  onDrained(): void
  /** Called when the peer reports that it does not host some members. If `gone` lists none, the wrong node or process was reached. */
  onGone(gone: MemberNotFoundNotice): void
}

/** Sends Raft messages to one peer over a dedicated connection. Messages may be lost while disconnected; Raft retransmits them. */
class RaftLane {
  readonly queue: LaneQueue
  readonly stats = { frames: 0, messages: 0, dropped: 0 }
  readonly connection: ReconnectingConnection
  #frames: Generator<Buffer> | undefined
  #isBackpressured = false

  constructor(
    private readonly options: RaftLaneOptions,
    private readonly events: RaftLaneEvents
  ) {
    this.queue = new LaneQueue(options.queueBytesMax)
    this.connection = new ReconnectingConnection(options, {
      onOpen: welcome => {
        this.events.onOpen(welcome)
        this.flush()
      },
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => {
        this.#isBackpressured = false
        this.flush()
      },
      onLost: (kind, reason) => {
        this.#drop()
        this.events.onLost(kind, reason)
      }
    })
  }

  get state(): ConnectionState {
    return this.connection.state
  }

  /** Bytes in the queue plus bytes in the socket's write buffer. */
  get queuedBytes(): number {
    return this.queue.bytes + this.connection.unsentBytes
  }

  /** Whether the lane is connected and has nothing queued. */
  get isIdle(): boolean {
    return this.state === 'open' && !this.#isBackpressured && this.queue.isEmpty
  }

  /** Queues a message. Returns false if it was dropped because the queue is full or there is no connection. */
  add(message: GroupMessage): boolean {
    if (this.state === 'closed') return false
    if (this.state === 'waiting' && !this.options.queuesWhileDown) return false
    return this.queue.add(message)
  }

  /** Sends queued messages until the connection applies backpressure, connecting first if necessary. */
  flush(): void {
    this.connection.connect()
    if (this.state !== 'open' || this.#isBackpressured) return
    while (!this.#isBackpressured && this.#sendFrame());
    if (this.isIdle) this.events.onDrained()
  }

  close(): void {
    this.queue.clear()
    this.connection.close()
  }

  #onFrame({ kind, body }: ParsedFrame): void {
    if (kind === FrameKind.gone) this.events.onGone(decodeMemberNotFound(body))
  }

  #sendFrame(): boolean {
    this.#frames ??= this.#nextFrames()
    if (this.#frames === undefined) return false
    const { value: frame, done } = this.#frames.next()
    if (done) {
      this.#frames = undefined
      return true
    }
    this.stats.frames++
    this.#isBackpressured = !this.connection.write(frame)
    return true
  }

  #nextFrames(): Generator<Buffer> | undefined {
    if (this.queue.isEmpty) return undefined
    const messages = this.queue.take()
    this.stats.messages += messages.length
    return packFrames(messages)
  }

  #drop(): void {
    this.stats.dropped += this.queue.clear()
    this.#frames = undefined
    this.#isBackpressured = false
  }
}
