/** A write costs about as much as receiving three messages. */
const MESSAGES_PER_EARLY_WRITE = 32
/** Larger bursts span several reads and writes anyway. After one, early writes pause for some rounds, because they would only add cost. */
const BURST_MESSAGES_MAX = 128
const PAUSED_ROUNDS = 16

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
  /** The first round that may flush early. */
  #earlyRound = 0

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
    if (writes === 0) return
    if (++this.#messages > BURST_MESSAGES_MAX) this.#earlyRound = this.rounds + PAUSED_ROUNDS
    if (this.rounds < this.#earlyRound || this.#messages < writes * MESSAGES_PER_EARLY_WRITE) return
    this.#earlyRound = this.rounds + 1
    this.#flush()
  }

  readonly #endRound = (): void => {
    this.rounds++
    this.#messages = 0
    this.#flush()
  }

  #flush(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const connection of waiting) connection.flush()
  }
}
