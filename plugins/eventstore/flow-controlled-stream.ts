import type { Clock } from '../../src/kernel/index.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { retainableSlice } from '../../src/wire/http2/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { FairLimiterTask } from './fair-limiter.js'
import type { ReadLimits } from './read-limits.js'

export interface FlowControlOptions {
  readonly clock: Clock
  readonly stallTimeoutMs: number
  readonly readLimits: ReadLimits
  /** Returns how many bytes of memory a request holds until its response completes. May be omitted if the amount is negligible. */
  readonly heldBytes?: (request: Buffer) => number
  /** Whether the client may pause indefinitely. If so, large events are sent without a slot, which a paused client would never release. */
  readonly isEndless?: boolean
}

/** A batch of messages, or a promise that resolves when more are available. The stream holds no slot while it awaits the promise. */
type Batch = readonly Buffer[] | { readonly until: Promise<void> }
type Batches = AsyncIterator<Batch>
type Outcome = 'sent' | 'largeFollows' | 'over'

/**
 * Sends a streaming response in batches, only as fast as the client reads it. Fails the call with AXONIQ-6002 if the client reads nothing
 * for `stallTimeoutMs`. An empty batch signals that the next batch contains a large event.
 */
export class FlowControlledStream implements StreamListener {
  #cancelled = false
  #hasBackpressure = false
  /** Ends the current wait for a slot or for the client. */
  #resume: (() => void) | undefined
  readonly #task: FairLimiterTask

  constructor(
    private readonly call: StreamCall,
    private readonly options: FlowControlOptions,
    private readonly respond: (request: Buffer) => AsyncIterable<Batch>
  ) {
    this.#task = { caller: call.peer, onGranted: () => this.#resume?.() }
  }

  onMessage(request: Buffer): void {
    this.#send(retainableSlice(request)).then(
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
    const batches = this.respond(request)[Symbol.asyncIterator]()
    const { requests } = this.options.readLimits
    const heldBytes = this.options.heldBytes?.(request)
    if (heldBytes !== undefined && !requests.tryAcquire(this.call.peer, heldBytes))
      throw new ServerError(
        'AXONIQ-1900',
        `The criteria of the reads in progress already use ${requests.usedBytes} bytes of memory. Cancel some reads or try again later`
      )
    try {
      let outcome: Outcome = 'sent'
      while (outcome !== 'over')
        outcome = await (outcome === 'sent' ? this.#sendBatch(batches) : this.#sendLarge(batches))
    } finally {
      if (heldBytes !== undefined) requests.release(this.call.peer, heldBytes)
      await batches.return?.()
    }
  }

  async #sendLarge(batches: Batches): Promise<Outcome> {
    const { largeEvents } = this.options.readLimits
    if (!largeEvents.acquire(this.call.peer, this.#task)) await this.#awaitSlot()
    try {
      return await this.#sendBatch(batches)
    } finally {
      largeEvents.release(this.call.peer, this.#task)
    }
  }

  async #sendBatch(batches: Batches): Promise<Outcome> {
    const { reads } = this.options.readLimits
    if (!reads.acquire(this.call.context, this.#task)) await this.#awaitSlot()
    let idle: Promise<void> | undefined
    try {
      if (this.#cancelled) return 'over'
      const batch = await batches.next()
      if (batch.done || this.#cancelled) return 'over'
      if ('until' in batch.value) idle = batch.value.until
      else if (batch.value.length === 0 && !this.options.isEndless) return 'largeFollows'
      // Write the whole batch despite backpressure. Messages held back here would not count towards the transport's memory limit.
      else
        for (const message of batch.value)
          this.#hasBackpressure = !this.call.write(message) || this.#hasBackpressure
    } finally {
      reads.release(this.call.context, this.#task)
    }
    if (idle !== undefined) await idle
    if (this.#hasBackpressure && !this.#cancelled) await this.#awaitClient()
    return 'sent'
  }

  /** Waits for a limiter slot. Resumes in a later event loop tick, so that a long queue of reads does not block the loop. */
  #awaitSlot(): Promise<void> {
    return new Promise(resolve => {
      this.#resume = () => setImmediate(resolve)
      if (this.#cancelled) resolve()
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
