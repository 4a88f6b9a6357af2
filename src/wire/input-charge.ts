import type { Duplex } from 'node:stream'
import type { Reservation } from '../kernel/index.js'

/** Estimated memory of a buffered chunk, excluding its bytes. Each TLS record is a chunk, and may have a single byte. */
const CHUNK_BYTES = 512

/**
 * Charges the input that a socket has read, but that has not been processed. A paused socket keeps reading up to its high-water mark
 * without emitting any event, so this observes `push`. Create it after the consumer has added its `data` listener.
 */
export class InputCharge {
  #memory: Reservation | undefined
  /** Approximate number of small chunks in the socket's buffer. */
  #smallChunks = 0
  #heldBytes = 0

  constructor(
    private readonly socket: Duplex,
    /** Opens a reservation, whose eviction must destroy the socket. */
    private readonly reserve: () => Reservation
  ) {
    const push = socket.push.bind(socket)
    socket.push = (chunk: Buffer | null) => {
      const wantsMore = push(chunk)
      if (chunk !== null && chunk.length < CHUNK_BYTES) this.#smallChunks++
      this.#update()
      return wantsMore
    }
    socket.on('data', ({ length }: Buffer) => {
      if (length < CHUNK_BYTES && this.#smallChunks > 0) this.#smallChunks--
      this.#update()
    })
    socket.once('close', () => {
      // Reading empties the buffer. The socket itself may stay in a queue for a while.
      socket.removeAllListeners('data').pause()
      while (socket.read() !== null);
      this.#update()
    })
  }

  /** Sets how many bytes the consumer holds in addition to the socket's buffer. It must reset them to 0, even if the socket has closed. */
  hold(bytes: number): void {
    this.#heldBytes = bytes
    this.#update()
  }

  #update(): void {
    const bufferedBytes = this.socket.destroyed ? 0 : this.socket.readableLength
    if (bufferedBytes === 0) this.#smallChunks = 0
    const bytes = this.#heldBytes + bufferedBytes + this.#smallChunks * CHUNK_BYTES
    if (bytes > 0) {
      this.#memory ??= this.reserve()
      this.#memory.charge(bytes - this.#memory.amount)
    } else {
      this.#memory?.close()
      this.#memory = undefined
    }
  }
}
