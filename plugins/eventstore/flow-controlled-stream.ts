import type { Clock, Loan } from '../../src/kernel/index.js'
import {
  type MessageBatch,
  releaseBatch,
  type StreamCall,
  type StreamListener,
  writeBatch,
  writeEach
} from '../../src/wire/grpc/index.js'
import { admit, ServerError } from '../../src/wire/index.js'

export interface FlowControlOptions {
  readonly clock: Clock
  readonly stallTimeoutMs: number
  readonly messageBytesMax: number
  /** Returns how many bytes of memory the parsed request holds until its response completes. May be omitted if that is negligible. */
  readonly heldBytes?: (request: Buffer) => number
  /** Where the response may have a snapshot. Its size is unknown until it has been read, so that batch borrows for the largest message. */
  readonly snapshotsIn?: 'firstBatch' | 'everyBatch'
  /** Whether the client may pause indefinitely. */
  readonly isEndless?: boolean
}

/** Messages in separate buffers, or in one. */
export type Messages = Buffer[] | MessageBatch

/**
 * A batch of messages, or a promise that resolves when more are available. The stream holds no loan while it awaits the promise.
 *
 * The stream empties each batch. A suspended generator retains its variables and what it has yielded, and thousands of streams may be waiting
 * for a loan, with nothing charged. For the same reason, a generator that converts the batches of another one must empty those.
 */
type Batch = Messages | { readonly until: Promise<void> }
type Batches = AsyncIterator<Batch>

/** The memory of an ordinary batch: the bytes that are read, and the messages that are made from them. */
const BATCH_BYTES = 1024 * 1024

type Outcome = 'sent' | 'largeFollows' | 'over'

/**
 * Sends a streaming response in batches, only as fast as the client reads it. Fails the call with AXONIQ-6002 if the client reads nothing
 * for `stallTimeoutMs`. An empty batch signals that the next batch contains a large event or a snapshot.
 */
export class FlowControlledStream implements StreamListener {
  #cancelled = false
  #hasBackpressure = false
  #loan: Loan | undefined
  /** Ends the current wait for memory or for the client. */
  #resume: (() => void) | undefined

  constructor(
    private readonly call: StreamCall,
    private readonly options: FlowControlOptions,
    private readonly respond: (request: Buffer) => AsyncIterable<Batch>
  ) {}

  onMessage(request: Buffer): void {
    this.#send(request).then(
      () => this.call.end(),
      (error: unknown) => this.call.fail(error)
    )
  }

  onHalfClose(): void {}

  onCancel(): void {
    this.#cancelled = true
    this.#resume?.()
  }

  onDrain(): void {
    if (!this.#hasBackpressure) return
    this.#hasBackpressure = false
    this.#resume?.()
  }

  async #send(request: Buffer): Promise<void> {
    const { heldBytes, messageBytesMax, snapshotsIn } = this.options
    admit(this.call.memory, heldBytes?.(request))
    const batches = this.respond(request)[Symbol.asyncIterator]()
    try {
      const batchBytes = snapshotsIn === 'everyBatch' ? messageBytesMax : BATCH_BYTES
      let outcome: Outcome = snapshotsIn === undefined ? 'sent' : 'largeFollows'
      while (outcome !== 'over') {
        outcome = await this.#sendBatch(batches, outcome === 'sent' ? batchBytes : messageBytesMax)
        if (outcome === 'sent' && this.#hasBackpressure && !this.#cancelled) await this.#awaitClient()
      }
    } finally {
      this.#repay()
      await batches.return?.()
    }
  }

  async #sendBatch(batches: Batches, bytes: number): Promise<Outcome> {
    if (this.#cancelled) return 'over'
    this.#loan ??= this.call.memory.borrow(bytes, () => this.#resume?.())
    if (!this.#loan.isGranted) await this.#awaitLoan()
    if (this.#cancelled) return 'over'
    const batch = await batches.next()
    if (batch.done || this.#cancelled) return 'over'
    if ('until' in batch.value) {
      this.#repay()
      await batch.value.until
      return 'sent'
    }
    const outcome = this.#write(batch.value) === 0 ? 'largeFollows' : 'sent'
    // A small batch is usually the last one. Keeping the loan saves queueing again, only to find that out.
    if (outcome !== 'sent' || bytes !== BATCH_BYTES || this.#hasBackpressure || this.options.isEndless)
      this.#repay()
    return outcome
  }

  /** Writes and empties the whole batch despite backpressure, because messages held back here would not be charged to anyone. */
  #write(messages: Messages): number {
    const count = Array.isArray(messages) ? messages.length : messages.count
    if (count === 0) return 0
    if (Array.isArray(messages))
      this.#hasBackpressure = !writeEach(this.call, messages.splice(0)) || this.#hasBackpressure
    else {
      this.#hasBackpressure = !writeBatch(this.call, messages) || this.#hasBackpressure
      releaseBatch(messages)
    }
    return count
  }

  #repay(): void {
    this.#loan?.repay()
    this.#loan = undefined
  }

  #awaitLoan(): Promise<void> {
    return new Promise(resolve => {
      this.#resume = resolve
    })
  }

  #awaitClient(): Promise<void> {
    const { clock, stallTimeoutMs, isEndless } = this.options
    return new Promise((resolve, reject) => {
      this.#resume = resolve
      if (isEndless) return
      const timer = clock.after(stallTimeoutMs, () =>
        reject(
          new ServerError(
            'AXONIQ-6002',
            `The client has not read an event for ${stallTimeoutMs} ms (axoniq.axonserver.event.aggregate.timeout). Read faster or raise the timeout`
          )
        )
      )
      this.#resume = () => {
        timer.cancel()
        resolve()
      }
    })
  }
}
