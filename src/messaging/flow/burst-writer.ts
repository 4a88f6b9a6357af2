import type { Clock } from '../../kernel/index.js'

/** Maximum number of messages that one writer sends before it lets the event loop run other work. */
const SLICE_MESSAGES = 500

/**
 * Sends a burst that the server itself has started, only as fast as the receiver reads, and in slices that keep the event loop responsive.
 * The owner keeps track of what remains to be sent, so the burst is never buffered as messages.
 */
export class BurstWriter {
  #isRunning = false
  #isYielding = false

  constructor(
    private readonly clock: Pick<Clock, 'defer'>,
    private readonly source: {
      hasBackpressure(): boolean
      /** Writes the next message. Returns false if there is none. */
      writeNext(): boolean
    }
  ) {}

  /** Sends as much as possible now. Call it when there is more to send, and when the transport has drained. */
  run(): void {
    if (this.#isRunning || this.#isYielding) return
    this.#isRunning = true
    try {
      for (let sent = 0; sent < SLICE_MESSAGES; sent++) {
        if (this.source.hasBackpressure() || !this.source.writeNext()) return
      }
      this.#isYielding = true
      this.clock.defer(() => this.#nextSlice())
    } finally {
      this.#isRunning = false
    }
  }

  #nextSlice(): void {
    this.#isYielding = false
    this.run()
  }
}
