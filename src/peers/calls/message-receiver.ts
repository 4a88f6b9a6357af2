import { type Reservation, retainableSlice } from '../../kernel/index.js'
import { MESSAGE_COST_BYTES, WINDOW_BYTES } from './message-sender.js'

/** What a receiver needs from its `CallChannel`. */
interface ReceiverChannel {
  heldBytes: number
  readonly limits: { readonly heldBytesMax: number; readonly messageBytesMax: number }
  sendCredit(id: number, bytes: number): void
}

export interface ReceiverListener {
  /** Delivers a message, as a view of the received bytes. */
  onMessage(message: Buffer): void
  /** Called when a message exceeds `messageBytesMax`, or the connection's buffered bytes exceed `heldBytesMax`. */
  onReceiveOverflow(reason: string): void
}

/** Credit is returned in steps of this size, so that short calls need no credit frame at all. */
const CREDIT_STEP_BYTES = WINDOW_BYTES / 2
/** The memory of a buffered message besides its content. A window holds thousands of empty ones. */
const HELD_OVERHEAD_BYTES = 128

/** The receiving side of a call. While it is paused, messages are buffered and the sender gets no more credit. */
export class MessageReceiver {
  /** The fragments of an incomplete message. */
  #fragments: Buffer[] | undefined
  #fragmentBytes = 0
  /** Messages that arrived while paused, if any. */
  #held: Buffer[] | undefined
  #isPaused = false
  #isDelivering = false
  #isClosed = false
  /** Total size of the messages buffered by this receiver or by its owner. */
  #heldBytes = 0
  /** Bytes consumed but not yet credited to the sender. */
  #takenBytes = 0
  /** Bytes that arrived while the receiver was paused. They are credited to the sender only after they have been delivered. */
  #owedBytes = 0
  #onDrained: (() => void) | undefined

  constructor(
    private readonly channel: ReceiverChannel,
    private readonly id: number,
    private readonly owner: ReceiverListener,
    private readonly memory?: Reservation
  ) {}

  /** Whether a new message can be delivered immediately, because the receiver is not paused and has no backlog. */
  get isIdle(): boolean {
    return !this.#isPaused && this.#held === undefined
  }

  /** Whether the peer has ended the call and the owner has yet to be notified. */
  get isEndPending(): boolean {
    return this.#onDrained !== undefined
  }

  take(fragment: Buffer, isMore: boolean): void {
    if (this.#isClosed) return
    const cost = fragment.length + MESSAGE_COST_BYTES
    const message = isMore || this.#fragments !== undefined ? this.#assemble(fragment, isMore) : fragment
    if (this.isIdle) {
      if (message !== undefined) this.owner.onMessage(message)
      this.#confirm(cost)
      return
    }
    this.#owedBytes += cost
    if (message === undefined) return
    this.#held ??= []
    this.#held.push(this.memory === undefined ? message : retainableSlice(message))
    this.chargeBufferedBytes(message.length + HELD_OVERHEAD_BYTES)
  }

  /** Charges buffered bytes to the client, or else to the connection's limit. A negative value releases them. */
  chargeBufferedBytes(bytes: number): void {
    this.#heldBytes += bytes
    if (this.memory !== undefined) {
      this.memory.charge(bytes)
      return
    }
    this.channel.heldBytes += bytes
    const { heldBytesMax } = this.channel.limits
    if (bytes > 0 && this.channel.heldBytes > heldBytesMax)
      this.owner.onReceiveOverflow(
        `More than ${heldBytesMax} received bytes are buffered on one peer connection`
      )
  }

  /** Runs `task` once all buffered messages have been delivered. */
  whenDrained(task: () => void): void {
    if (this.isIdle) task()
    else this.#onDrained = task
  }

  /** Yields until the messages that are buffered now have been delivered or discarded. */
  *whileBuffered(): Iterable<void> {
    const last = this.#held?.at(-1)
    while (last !== undefined && this.#held?.includes(last)) yield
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
    this.#onDrained = undefined
    this.chargeBufferedBytes(-this.#heldBytes)
    this.#fragments = undefined
    this.#held = undefined
  }

  #deliverHeld(): void {
    this.#isDelivering = true
    try {
      while (this.#held !== undefined && !this.#isPaused) {
        const held = this.#held
        const message = held.shift() as Buffer
        if (held.length === 0) this.#held = undefined
        this.chargeBufferedBytes(-message.length - HELD_OVERHEAD_BYTES)
        this.owner.onMessage(message)
        if (this.#isClosed) return
        this.#settle(message.length + MESSAGE_COST_BYTES)
      }
    } finally {
      this.#isDelivering = false
    }
    if (!this.isIdle) return
    this.#settle(this.#owedBytes)
    const last = this.#onDrained
    this.#onDrained = undefined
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

  #assemble(fragment: Buffer, isMore: boolean): Buffer | undefined {
    this.#fragments ??= []
    this.#fragments.push(fragment)
    this.#fragmentBytes += fragment.length
    const { messageBytesMax } = this.channel.limits
    if (this.#fragmentBytes > messageBytesMax)
      this.owner.onReceiveOverflow(`The message exceeds the maximum of ${messageBytesMax} bytes`)
    else this.chargeBufferedBytes(fragment.length)
    if (isMore || this.#fragments === undefined) return undefined
    const message = Buffer.concat(this.#fragments, this.#fragmentBytes)
    this.chargeBufferedBytes(-this.#fragmentBytes)
    this.#fragmentBytes = 0
    this.#fragments = undefined
    return message
  }
}
