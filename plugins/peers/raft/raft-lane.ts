import { type GroupMessage, packFrames } from '../../../src/consensus/index.js'
import {
  decodeMemberNotFound,
  FrameKind,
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

export interface RaftLaneOptions extends ReconnectOptions {
  readonly queueBytesMax: number
  /** Whether messages are queued while disconnected. They are dropped if the next connection attempt fails. */
  readonly queuesWhileDown: boolean
}

export interface RaftLaneEvents {
  onOpen(welcome: Welcome): void
  /** Called when the connection was lost or could not be established. Queued messages have been dropped. */
  onLost(kind: DisconnectKind, reason: string | undefined): void
  /** Called when the queue has drained. */
  onDrained(): void
  /** Called when the peer reports that it does not host some members. If `gone` lists none, the wrong node or process was reached. */
  onGone(gone: MemberNotFoundNotice): void
}

/** Sends Raft messages to one peer over a dedicated connection. Messages may be lost while disconnected; Raft retransmits them. */
export class RaftLane {
  readonly queue: LaneQueue
  readonly stats = { frames: 0, messages: 0, bytes: 0, dropped: 0 }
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
    this.stats.bytes += frame.length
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
