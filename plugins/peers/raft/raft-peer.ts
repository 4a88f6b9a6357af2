import { type GroupMessage, MessageType, type TransportReceiver } from '../../../src/consensus/index.js'
import type { Logger } from '../../../src/kernel/index.js'
import { Lane, type MemberNotFoundNotice, type Welcome } from '../../../src/peers/index.js'
import type { DisconnectKind } from '../sockets/peer-connection.js'
import { RaftLane, type RaftLaneOptions } from './raft-lane.js'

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
    return new RaftLane(options, {
      onOpen: welcome => this.#onOpen(welcome),
      onLost: (kind, reason) => this.#onLost(kind, reason),
      onDrained: () => {
        if (this.#reported.size > 0 && this.control.isIdle && this.bulk.isIdle) this.#reported.clear()
      },
      onGone: gone => this.#onGone(gone)
    })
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

  #onLost(kind: DisconnectKind, reason: string | undefined): void {
    const { target, log, onChange } = this.options
    onChange()
    if (!this.#isDown) {
      this.#isDown = true
      log.warn({ node: target, kind, reason }, 'no connection to peer')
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
