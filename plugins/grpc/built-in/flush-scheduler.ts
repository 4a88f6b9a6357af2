/** A connection with buffered output. */
export interface Flushable {
  flush(): void
}

/**
 * Defers flushing until all input of the current event loop iteration has been processed. If calls from many clients produce messages for
 * the same connection, those messages are sent in a single write.
 */
export class FlushScheduler {
  /** Counts the event loop iterations that had output. */
  rounds = 0
  #waiting: Flushable[] = []

  add(connection: Flushable): void {
    if (this.#waiting.length === 0) setImmediate(this.#flush)
    this.#waiting.push(connection)
  }

  readonly #flush = (): void => {
    const waiting = this.#waiting
    this.#waiting = []
    this.rounds++
    for (const connection of waiting) connection.flush()
  }
}
