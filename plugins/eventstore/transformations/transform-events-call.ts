import type { ChangeRequest } from '../../../src/eventstore/index.js'
import { TransformRequestAck } from '../../../src/wire/generated/event.js'
import type { StreamCall, StreamListener } from '../../../src/wire/grpc/index.js'
import { encodeMessage } from '../../../src/wire/index.js'

/** The call is paused when the queue reaches one of these limits. Flow control then applies backpressure to the client. */
const WAITING_MAX = 32
const WAITING_BYTES_MAX = 1024 * 1024

interface TransformEventsCallOptions {
  /** Stores a non-empty prefix of the requests, and returns its length. */
  readonly store: (requests: readonly ChangeRequest[]) => Promise<number>
  /** The set of open streams. Each stream adds and removes itself. */
  readonly streams: Set<TransformEventsCall>
  /** Decodes a message. Throws if it is not a valid request. */
  readonly read: (message: Buffer) => ChangeRequest
}

/** Serves one TransformEvents call. Requests are stored and acknowledged in order, and the first rejected request fails the call. */
export class TransformEventsCall implements StreamListener {
  readonly #waiting: (ChangeRequest & { readonly bytes: number })[] = []
  #waitingBytes = 0
  #isStoring = false
  /** Settles when the latest write has finished. */
  #stored: Promise<void> | undefined
  /** Whether the client has stopped reading its acknowledgements. */
  #isBlocked = false
  /** Closes the call. Runs once the queued requests have been stored. */
  #end: (() => void) | undefined

  constructor(
    private readonly call: StreamCall,
    private readonly options: TransformEventsCallOptions
  ) {
    options.streams.add(this)
  }

  fail(error: unknown): void {
    this.onCancel()
    this.call.fail(error)
  }

  onMessage(message: Buffer): void {
    if (this.#end !== undefined) return
    try {
      this.#waiting.push({ ...this.options.read(message), bytes: message.length })
      this.#count(message.length)
      if (this.#isFull) this.call.pause()
    } catch (error) {
      this.#end = () => this.call.fail(error)
    }
    this.#work()
  }

  onHalfClose(): void {
    this.#end ??= () => this.call.end()
    this.#work()
  }

  onCancel(): void {
    this.options.streams.delete(this)
    const heldBytes = this.#waitingBytes
    this.#take(this.#waiting.length)
    if (this.#stored === undefined) return
    // A write in progress holds its requests, whether or not anyone still waits for it.
    const memory = this.call.memory.fork()
    memory.charge(heldBytes)
    void this.#stored.then(() => memory.close())
  }

  onDrain(): void {
    this.#isBlocked = false
    this.#work()
  }

  get #isFull(): boolean {
    return this.#waiting.length >= WAITING_MAX || this.#waitingBytes >= WAITING_BYTES_MAX
  }

  #work(): void {
    if (this.#isStoring) return
    this.#isStoring = true
    this.#stored = this.#storeWaiting().catch((error: unknown) => this.fail(error))
  }

  async #storeWaiting(): Promise<void> {
    while (this.#waiting.length > 0 && !this.#isBlocked) {
      const count = await this.options.store([...this.#waiting])
      for (const { sequence } of this.#take(count))
        if (!this.call.write(encodeMessage(TransformRequestAck, { sequence }))) this.#isBlocked = true
      if (!this.#isFull) this.call.resume()
    }
    this.#isStoring = false
    if (this.#waiting.length === 0 && this.#end !== undefined && this.options.streams.delete(this))
      this.#end()
  }

  #take(count: number): ChangeRequest[] {
    const taken = this.#waiting.splice(0, count)
    this.#count(-taken.reduce((sum, { bytes }) => sum + bytes, 0))
    return taken
  }

  #count(bytes: number): void {
    this.#waitingBytes += bytes
    this.call.memory.charge(bytes)
  }
}
