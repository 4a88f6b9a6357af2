import type { Loan } from '../../src/kernel/index.js'
import type { StreamCall } from '../../src/wire/grpc/index.js'

/** Borrows the memory for the batches of one event stream, so that thousands of streams do not all read or copy events at once. */
export class StreamMemory {
  #loan: Loan | undefined
  #requestedBytes = 0

  constructor(
    private readonly call: Pick<StreamCall, 'memory'>,
    private readonly resume: () => void
  ) {}

  /** Returns whether the stream may hold this many bytes until `batchSent`. If not, it must drop its batch and wait for `resume`. */
  hasCapacityFor(bytes: number): boolean {
    if (bytes > this.#requestedBytes) {
      this.#loan?.repay()
      this.#requestedBytes = bytes
      this.#loan = this.call.memory.borrow(bytes, this.resume)
    }
    return this.#loan?.isGranted ?? true
  }

  /** Repays the loan, because the transport charges what has been written. Has no effect while the stream is waiting for its loan. */
  batchSent(): void {
    if (this.#loan?.isGranted) this.close()
  }

  /** Repays the loan or stops waiting for it. Must be called when the call closes. */
  close(): void {
    this.#loan?.repay()
    this.#loan = undefined
    this.#requestedBytes = 0
  }
}
