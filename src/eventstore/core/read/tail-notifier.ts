import type { Clock } from '../../../kernel/index.js'
import { eventWithToken } from '../../../wire/index.js'

/** Wakes the event streams that wait for the next event of a context. */
export class TailNotifier {
  /** Where the streams that have something to send take turns. */
  readonly rounds: RoundQueue
  #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.rounds = new RoundQueue(clock)
  }

  get size(): number {
    return this.#waiting.size
  }

  /** `wake` is called once, after the next append has been applied. */
  wait(wake: () => void): void {
    this.#waiting.add(wake)
  }

  forget(wake: () => void): void {
    this.#waiting.delete(wake)
  }

  notify(): void {
    if (this.#waiting.size === 0) return
    const waiting = this.#waiting
    this.#waiting = new Set()
    for (const wake of waiting) wake()
  }
}

const BYTES_PER_TURN = 2 * 1024 * 1024
const SHARED_BYTES_MIN = 256 * 1024

/**
 * Runs the rounds of event streams in order, but only a few megabytes of them in one turn of the event loop. Many streams of large
 * events would otherwise delay heartbeats. Each stream has at most one round here.
 */
export class RoundQueue {
  #rounds: (() => void)[] = []
  #sentBytes = 0
  /** The last large message. It is kept only while rounds wait. */
  #shared: { readonly token: number; readonly message: Buffer } | undefined

  constructor(private readonly clock: Clock) {}

  /** `round` runs at the end of this turn of the event loop, or in a later one. It must not throw. */
  add(round: () => void): void {
    if (this.#rounds.push(round) === 1) this.clock.defer(() => this.#run())
  }

  /** The running round has sent this many bytes. */
  sent(bytes: number): void {
    this.#sentBytes += bytes
  }

  /** The encoded EventWithToken. Streams that send the same large event one after the other share one copy, so it must not be changed. */
  messageOf(token: number, event: Buffer): Buffer {
    if (event.length < SHARED_BYTES_MIN) return eventWithToken(token, event)
    if (this.#shared?.token !== token) this.#shared = { token, message: eventWithToken(token, event) }
    return this.#shared.message
  }

  #run(): void {
    const due = this.#rounds.length
    let done = 0
    this.#sentBytes = 0
    while (done < due && this.#sentBytes < BYTES_PER_TURN) this.#rounds[done++]!()
    this.#rounds = this.#rounds.slice(done)
    if (this.#rounds.length > 0) this.clock.defer(() => this.#run())
    else this.#shared = undefined
  }
}
