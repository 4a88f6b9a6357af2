import { MemoryQuota } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'

/** Estimated overhead of each message, so that the number of empty messages is bounded too. */
const MESSAGE_BYTES = 128

/** Bounds the memory of the requests that this node retains, in order to retry them, until another node has responded. */
export class RetryBuffer {
  readonly #quota: MemoryQuota

  constructor(bytesMax: number) {
    this.#quota = new MemoryQuota(bytesMax)
  }

  get bytes(): number {
    return this.#quota.usedBytes
  }

  /**
   * Reserves memory for messages and returns the amount to `release` later, or AXONIQ-1900 if the buffer is full. An empty buffer accepts
   * any size.
   */
  reserve(caller: string, messages: readonly Buffer[]): number | ServerError {
    let bytes = messages.length * MESSAGE_BYTES
    for (const message of messages) bytes += message.length
    if (this.#quota.tryAcquire(caller, bytes)) return bytes
    return new ServerError(
      'AXONIQ-1900',
      `${this.bytes} bytes of requests are already waiting for other nodes; retry later`
    )
  }

  release(caller: string, bytes: number): void {
    this.#quota.release(caller, bytes)
  }
}
