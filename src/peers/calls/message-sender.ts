import type { Reservation } from '../../kernel/index.js'
import { FRAME_BYTES_MAX } from '../frames/frame.js'

/** The flow-control window: how many bytes one side of a call may send before the other side has consumed them. */
export const WINDOW_BYTES = 256 * 1024
/** Each message costs this much flow-control credit in addition to its size. This also bounds the number of empty messages. */
export const MESSAGE_COST_BYTES = 32
const FRAGMENT_BYTES_MAX = FRAME_BYTES_MAX - 64

/** What a sender needs from its `CallChannel`. */
interface SenderChannel {
  queuedBytes: number
  readonly isBackpressured: boolean
  hasCapacityFor(message: Buffer): boolean
  sendMessage(id: number, fragment: Buffer, isMore: boolean): void
  notifyOnDrain(sender: MessageSender): void
}

export interface SenderListener {
  /** Called when the owner may write again after `write` returned false. */
  onWritable(): void
  /** Called when a message was dropped because the connection's send queue is full. */
  onSendOverflow(): void
}

/** The sending side of a call, with credit-based flow control. Messages are queued while there is no credit. */
export class MessageSender {
  #credit = WINDOW_BYTES
  /** Messages that have not been sent completely, if any. */
  #waiting: Buffer[] | undefined
  /** Bytes of the first queued message that have already been sent. */
  #sentBytes = 0
  #onDrained: (() => void) | undefined
  #needsDrain = false

  constructor(
    private readonly channel: SenderChannel,
    private readonly id: number,
    private readonly owner: SenderListener,
    private readonly memory?: Reservation
  ) {}

  /** Whether the queue is empty, so that a frame sent now directly follows the last message. */
  get isIdle(): boolean {
    return this.#waiting === undefined
  }

  /** Sends or queues a message. Returns false if the owner must wait for `onWritable` before writing the next. */
  write(message: Buffer): boolean {
    const { channel } = this
    if (!channel.hasCapacityFor(message)) {
      this.owner.onSendOverflow()
      return true
    }
    if (this.#waiting === undefined && this.#credit > 0 && message.length <= FRAGMENT_BYTES_MAX) {
      this.#credit -= message.length + MESSAGE_COST_BYTES
      channel.sendMessage(this.id, message, false)
    } else {
      this.#waiting ??= []
      this.#waiting.push(message)
      this.#count(message.length)
      this.#sendWaiting()
    }
    if (this.#isWritable()) return true
    this.#needsDrain = true
    return false
  }

  /** Runs `task` once all queued messages have been sent. */
  whenDrained(task: () => void): void {
    if (this.#waiting === undefined) task()
    else this.#onDrained = task
  }

  /** Yields until the messages that are queued now have been sent or discarded. */
  *whileQueued(): Iterable<void> {
    const last = this.#waiting?.at(-1)
    while (last !== undefined && this.#waiting?.includes(last)) yield
  }

  onCredit(bytes: number): void {
    this.#credit += bytes
    this.#sendWaiting()
    this.onLinkDrain()
  }

  onLinkDrain(): void {
    if (!this.#needsDrain || !this.#isWritable()) return
    this.#needsDrain = false
    this.owner.onWritable()
  }

  /** Discards the queued messages. */
  close(): void {
    for (const message of this.#waiting ?? []) this.#count(-message.length)
    this.#sentBytes = 0
    this.#waiting = undefined
    this.#onDrained = undefined
    this.#needsDrain = false
  }

  /** A client's queued bytes do not count towards the connection's limit, or a client that stops reading could fail the calls of others. */
  #count(bytes: number): void {
    if (this.memory === undefined) this.channel.queuedBytes += bytes
    else this.memory.charge(bytes)
  }

  #isWritable(): boolean {
    if (this.#waiting !== undefined || this.#credit <= 0) return false
    if (!this.channel.isBackpressured) return true
    this.channel.notifyOnDrain(this)
    return false
  }

  /** Sends queued fragments while any credit remains. The last fragment may overdraw the credit. A message may exceed the window. */
  #sendWaiting(): void {
    const waiting = this.#waiting
    if (waiting === undefined) return
    let done = 0
    while (done < waiting.length && this.#credit > 0) {
      const message = waiting[done] as Buffer
      const end = Math.min(this.#sentBytes + FRAGMENT_BYTES_MAX, message.length)
      const fragment = message.length <= FRAGMENT_BYTES_MAX ? message : message.subarray(this.#sentBytes, end)
      this.#credit -= fragment.length + MESSAGE_COST_BYTES
      // The whole message stays in memory until its last fragment has been sent.
      if (end === message.length) this.#count(-message.length)
      this.channel.sendMessage(this.id, fragment, end < message.length)
      this.#sentBytes = end < message.length ? end : 0
      if (this.#sentBytes === 0) done++
    }
    if (done < waiting.length) {
      waiting.splice(0, done)
      return
    }
    this.#waiting = undefined
    const last = this.#onDrained
    this.#onDrained = undefined
    last?.()
  }
}
