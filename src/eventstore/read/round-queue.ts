const BYTES_PER_TURN = 2 * 1024 * 1024

/**
 * Runs the rounds of event streams in order, but only a few megabytes of them in one turn of the event loop. Many streams of large
 * events would otherwise delay heartbeats. Each stream has at most one round here.
 */
export class RoundQueue {
  #rounds: (() => void)[] = []
  #sentBytes = 0

  /** `round` runs at the end of this turn of the event loop, or in a later one. It must not throw. */
  add(round: () => void): void {
    if (this.#rounds.push(round) === 1) setImmediate(() => this.#run())
  }

  /** The running round has sent this many bytes. */
  sent(bytes: number): void {
    this.#sentBytes += bytes
  }

  #run(): void {
    const due = this.#rounds.length
    let done = 0
    this.#sentBytes = 0
    while (done < due && this.#sentBytes < BYTES_PER_TURN) this.#rounds[done++]!()
    this.#rounds = this.#rounds.slice(done)
    if (this.#rounds.length > 0) setImmediate(() => this.#run())
  }
}
