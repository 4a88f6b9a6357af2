import { SharedBytes } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'

/** Estimated overhead of each message, so that the number of empty messages is bounded too. */
const MESSAGE_BYTES = 128

/** Bounds the memory of the requests that this node retains, in order to retry them, until another node has responded. */
export class KeptBytes {
  readonly #shared: SharedBytes

  constructor(bytesMax: number) {
    this.#shared = new SharedBytes(bytesMax)
  }

  get bytes(): number {
    return this.#shared.usedBytes
  }

  /**
   * Reserves memory for messages and returns the amount to `release` later, or AXONIQ-1900 if the buffer is full. An empty buffer accepts
   * any size.
   */
  take(caller: string, messages: readonly Buffer[]): number | ServerError {
    let bytes = messages.length * MESSAGE_BYTES
    for (const message of messages) bytes += message.length
    if (this.#shared.take(caller, bytes)) return bytes
    return new ServerError(
      'AXONIQ-1900',
      `${this.bytes} bytes of requests are already waiting for other nodes; retry later`
    )
  }

  give(caller: string, bytes: number): void {
    this.#shared.give(caller, bytes)
  }
}
