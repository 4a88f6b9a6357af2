import type { Reservation } from '../../src/kernel/index.js'
import { HANDLER_BYTES, type StreamCall, type StreamListener } from '../../src/wire/grpc/index.js'
import { overloadError, type ServerError } from '../../src/wire/index.js'

/** A commit copies the transaction into a log entry. That cannot be refused, so its memory is reserved from the start. */
const COPIES = 2

/** A transaction that a client is sending. */
export interface IncomingTransaction<Result> {
  /** The memory that the transaction holds, in bytes. */
  readonly heldBytes: number
  /** Adds a message. An error, whether returned or thrown, rejects the whole transaction. */
  add(message: Buffer): ServerError | undefined
  /** Commits the transaction. Any memory that it needs beyond a copy of `heldBytes` must be charged to `memory`. */
  commit(memory: Reservation): Promise<Result>
  encodeResponse(result: Result): Buffer
}

/** Receives a transaction, and commits it when the client half-closes the call. Any other ending discards the transaction. */
export class TransactionCall<Result> implements StreamListener {
  /** Separate from the call's memory, because a commit continues if the client cancels. */
  readonly #memory: Reservation

  constructor(
    private readonly call: StreamCall,
    /** The open transaction, or undefined once it has been committed or discarded. */
    private transaction: IncomingTransaction<Result> | undefined
  ) {
    this.#memory = call.memory.fork()
  }

  onMessage(message: Buffer): void {
    const { transaction } = this
    if (transaction === undefined) return
    const refusal =
      transaction.add(message) ??
      this.#reserve(HANDLER_BYTES + COPIES * transaction.heldBytes - this.#memory.amount)
    if (refusal === undefined) return
    this.onCancel()
    this.call.fail(refusal)
  }

  onHalfClose(): void {
    const { transaction } = this
    this.transaction = undefined
    if (transaction !== undefined) void this.#commit(transaction)
  }

  onCancel(): void {
    if (this.transaction === undefined) return
    this.transaction = undefined
    this.#memory.close()
  }

  async #commit(transaction: IncomingTransaction<Result>): Promise<void> {
    try {
      const result = await transaction.commit(this.#memory)
      this.#memory.close()
      this.call.write(transaction.encodeResponse(result))
      this.call.end()
    } catch (error) {
      this.#memory.close()
      this.call.fail(error)
    }
  }

  #reserve(bytes: number): ServerError | undefined {
    return this.#memory.tryCharge(bytes) ? undefined : overloadError(this.#memory, bytes)
  }
}
