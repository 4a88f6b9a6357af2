import type { CallChannel, ChannelCall } from './call-channel.js'
import { MESSAGE_COST_BYTES, WINDOW_BYTES } from './message-sender.js'

export interface ReceiverOwner {
  /** Delivers a message, as a view of the received bytes. */
  onMessage(message: Buffer): void
  /** Called when a message exceeds `messageBytesMax`, or the connection's buffered bytes exceed `heldBytesMax`. */
  onTooMuch(words: string): void
}

/** Credit is returned in steps of this size, so that short calls need no credit frame at all. */
const CREDIT_STEP_BYTES = WINDOW_BYTES / 2

/** The receiving side of a call. While it is paused, messages are buffered and the sender gets no more credit. */
export class MessageReceiver {
  /** The fragments of an incomplete message. */
  #parts: Buffer[] | undefined
  #partBytes = 0
  /** Messages that arrived while paused, if any. */
  #held: Buffer[] | undefined
  #isPaused = false
  #isDelivering = false
  #isClosed = false
  /** Bytes of the messages that are buffered here or by the owner. */
  #heldBytes = 0
  /** Bytes consumed but not yet credited to the sender. */
  #takenBytes = 0
  /** Bytes that arrived while paused. They count as consumed once they are delivered. */
  #owedBytes = 0
  #last: (() => void) | undefined

  constructor(
    private readonly channel: CallChannel<ChannelCall>,
    private readonly id: number,
    private readonly owner: ReceiverOwner
  ) {}

  /** Whether a new message can be delivered immediately, because the receiver is not paused and has no backlog. */
  get isClear(): boolean {
    return !this.#isPaused && this.#held === undefined
  }

  /** Whether the peer has ended the call and the owner has yet to be notified. */
  get hasLast(): boolean {
    return this.#last !== undefined
  }

  take(part: Buffer, isMore: boolean): void {
    if (this.#isClosed) return
    const cost = part.length + MESSAGE_COST_BYTES
    const message = isMore || this.#parts !== undefined ? this.#assemble(part, isMore) : part
    if (this.isClear) {
      if (message !== undefined) this.owner.onMessage(message)
      this.#confirm(cost)
      return
    }
    this.#owedBytes += cost
    if (message === undefined) return
    this.#held ??= []
    this.#held.push(message)
    this.hold(message.length)
  }

  /** Charges buffered bytes to the connection's limit. A negative value releases them. */
  hold(bytes: number): void {
    this.#heldBytes += bytes
    this.channel.heldBytes += bytes
    const { heldBytesMax } = this.channel.limits
    if (bytes > 0 && this.channel.heldBytes > heldBytesMax)
      this.owner.onTooMuch(`More than ${heldBytesMax} received bytes are buffered on one peer connection`)
  }

  /** Runs `task` once all buffered messages have been delivered. */
  afterLast(task: () => void): void {
    if (this.isClear) task()
    else this.#last = task
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    // If the reader resumes from within `onMessage`, the running `#deliverHeld` loop continues.
    if (!this.#isDelivering) this.#deliverHeld()
  }

  /** Discards buffered messages and any that arrive later. */
  close(): void {
    this.#isClosed = true
    this.#last = undefined
    this.hold(-this.#heldBytes)
    this.#parts = undefined
    this.#held = undefined
  }

  #deliverHeld(): void {
    this.#isDelivering = true
    try {
      while (this.#held !== undefined && !this.#isPaused) {
        const held = this.#held
        const message = held.shift() as Buffer
        if (held.length === 0) this.#held = undefined
        this.hold(-message.length)
        this.owner.onMessage(message)
        if (this.#isClosed) return
        this.#settle(message.length + MESSAGE_COST_BYTES)
      }
    } finally {
      this.#isDelivering = false
    }
    if (!this.isClear) return
    this.#settle(this.#owedBytes)
    const last = this.#last
    this.#last = undefined
    last?.()
  }

  #settle(cost: number): void {
    const settled = Math.min(cost, this.#owedBytes)
    this.#owedBytes -= settled
    this.#confirm(settled)
  }

  #confirm(bytes: number): void {
    this.#takenBytes += bytes
    if (this.#takenBytes < CREDIT_STEP_BYTES || this.#isClosed) return
    this.channel.sendCredit(this.id, this.#takenBytes)
    this.#takenBytes = 0
  }

  #assemble(part: Buffer, isMore: boolean): Buffer | undefined {
    this.#parts ??= []
    this.#parts.push(part)
    this.#partBytes += part.length
    const { messageBytesMax } = this.channel.limits
    if (this.#partBytes > messageBytesMax)
      this.owner.onTooMuch(`The message exceeds the maximum of ${messageBytesMax} bytes`)
    else this.hold(part.length)
    if (isMore || this.#parts === undefined) return undefined
    const message = Buffer.concat(this.#parts, this.#partBytes)
    this.hold(-this.#partBytes)
    this.#partBytes = 0
    this.#parts = undefined
    return message
  }
}
