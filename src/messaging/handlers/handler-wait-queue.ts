import type { Clock, Timer } from '../../kernel/index.js'

/** How long a reconnecting handler has to register again. The Java connector takes up to five seconds to close its old connection. */
const EXPECTED_MS = 10_000
/** Maximum time that one message waits for its handler. */
const WAIT_MS = 5_000
/** Maximum number of waiting messages per context. Commands and queries are counted separately. */
const WAITING_MAX = 10_000
const NAMES_MAX = 100_000

interface Waiting<T> {
  readonly item: T
  readonly name: string
  readonly timer: Timer
}

/**
 * Holds messages whose only handler is reconnecting, until the handler registers again. Callers do not retry after a "no handler" error, so
 * a rolling restart would otherwise lose these messages.
 */
export class HandlerWaitQueue<T> {
  /** Maps each message name to the monotonic deadline by which its handler must register again. Ordered by when the handlers went away. */
  readonly #expected = new Map<string, number>()
  readonly #waiting = new Map<T, Waiting<T>>()
  #discoveries = 0
  #isClosed = false

  constructor(
    private readonly clock: Clock,
    /** Called when an item stops waiting, either because a handler may have registered or because the wait has timed out (`isLate`). */
    private readonly retry: (item: T, isLate: boolean) => void
  ) {}

  get waiting(): number {
    return this.#waiting.size
  }

  /** Records that message `name` has lost its last handler, which should return within `remainingMs`. Never shortens a deadline. */
  expect(name: string, remainingMs = EXPECTED_MS): void {
    const untilMs = Math.max(this.#expected.get(name) ?? 0, this.clock.monotonicMs() + remainingMs)
    this.#expected.delete(name)
    if (this.#expected.size >= NAMES_MAX) this.#removeExpired()
    if (this.#expected.size < NAMES_MAX) this.#expected.set(name, untilMs)
  }

  /** Returns the message names for which a handler is still expected to register again. */
  *expected(): Iterable<{ name: string; remainingMs: number }> {
    const nowMs = this.clock.monotonicMs()
    for (const [name, untilMs] of this.#expected)
      if (untilMs > nowMs) yield { name, remainingMs: untilMs - nowMs }
  }

  /** Records that another node has not reported its handlers yet. Any message may be held until the matching call to `endDiscovery`. */
  startDiscovery(): void {
    this.#discoveries++
  }

  endDiscovery(): void {
    this.#discoveries--
    if (this.#discoveries === 0) this.#release(({ name }) => !this.#isExpected(name))
  }

  /** Returns true if a handler is expected for message `name` and fewer than `WAITING_MAX` items are waiting. */
  canHold(name: string): boolean {
    if (this.#isClosed) return false
    if (this.#discoveries === 0 && (this.#expected.size === 0 || !this.#isExpected(name))) return false
    return this.#waiting.size < WAITING_MAX
  }

  /** Holds an item for up to `WAIT_MS`. Returns false, without holding it, if `canHold` is false. */
  hold(name: string, item: T): boolean {
    if (!this.canHold(name)) return false
    const timer = this.clock.after(WAIT_MS, () => {
      if (this.#waiting.delete(item)) this.retry(item, true)
    })
    this.#waiting.set(item, { item, name, timer })
    return true
  }

  /** Removes an item without calling `retry`. Returns false if it was not waiting. */
  remove(item: T): boolean {
    this.#waiting.get(item)?.timer.cancel()
    return this.#waiting.delete(item)
  }

  /** Retries the items that were waiting for a handler to register for message `name`. */
  handlerRegistered(name: string): void {
    if (this.#expected.size === 0 && this.#waiting.size === 0) return
    this.#expected.delete(name)
    this.#release(waiting => waiting.name === name)
  }

  /** Calls `retry` for all waiting items with `isLate` set, and stops accepting new items. */
  close(): void {
    this.#isClosed = true
    this.#release(() => true, true)
  }

  #isExpected(name: string): boolean {
    const untilMs = this.#expected.get(name)
    return untilMs !== undefined && this.clock.monotonicMs() < untilMs
  }

  #release(matches: (waiting: Waiting<T>) => boolean, isLate = false): void {
    const released = [...this.#waiting.values()].filter(matches)
    for (const { item } of released) this.remove(item)
    for (const { item } of released) this.retry(item, isLate)
  }

  #removeExpired(): void {
    const now = this.clock.monotonicMs()
    for (const [name, untilMs] of this.#expected) {
      if (untilMs > now) return
      this.#expected.delete(name)
    }
  }
}
