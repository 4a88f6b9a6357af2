/** A write costs about as much as receiving three messages. */
const MESSAGES_PER_EARLY_WRITE = 32

/** A connection with buffered output. */
export interface Flushable {
  flush(): void
}

/**
 * Defers flushing until all input of the current event loop iteration has been processed. If calls from many clients produce messages for
 * the same connection, those messages are sent in a single write.
 */
export class FlushScheduler {
  /** Changes at the end of every event loop iteration that had output. */
  rounds = 0
  #waiting: Flushable[] = []
  /** The messages that have been received while output was waiting. */
  #messages = 0
  #hasFlushedEarly = false

  add(connection: Flushable): void {
    if (this.#waiting.length === 0) setImmediate(this.#endRound)
    this.#waiting.push(connection)
  }

  /**
   * Counts a received message, and flushes once during a long burst. Otherwise, the calls of a busy client would travel as one batch, and
   * the client and the server would take turns at being idle.
   */
  countMessage(): void {
    const writes = this.#waiting.length
    if (writes === 0 || this.#hasFlushedEarly) return
    this.#hasFlushedEarly = ++this.#messages >= writes * MESSAGES_PER_EARLY_WRITE
    if (this.#hasFlushedEarly) this.#flush()
  }

  readonly #endRound = (): void => {
    this.rounds++
    this.#messages = 0
    this.#hasFlushedEarly = false
    this.#flush()
  }

  #flush(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const connection of waiting) connection.flush()
  }
}
