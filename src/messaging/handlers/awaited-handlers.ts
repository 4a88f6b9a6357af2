import type { Clock, Timer } from '../../kernel/index.js'

/** How long a client may take to reconnect: the Java connector needs up to five seconds to close its old connection. */
const EXPECTED_MS = 10_000
/** How long one message waits for its handler. */
const WAIT_MS = 5_000
/** Limit of waiting messages of one kind (commands or queries) in one context. */
const WAITING_MAX = 10_000
const NAMES_MAX = 100_000

interface Waiting<T> {
  readonly item: T
  readonly name: string
  readonly timer: Timer
}

/**
 * Names of messages that have no handler at this moment, because their only handler is reconnecting, and the messages that wait
 * for it. Callers do not retry after the error "no handler", so a rolling restart would lose these messages.
 */
export class AwaitedHandlers<T> {
  /** Name, and the monotonic time until which its handler is expected back; in the order in which the handlers left. */
  readonly #expected = new Map<string, number>()
  readonly #waiting = new Map<T, Waiting<T>>()
  #unsettled = 0
  #isClosed = false

  constructor(
    private readonly clock: Clock,
    /** Gets an item whose handler may have registered. `isLate`: the item must not wait any longer. */
    private readonly retry: (item: T, isLate: boolean) => void
  ) {}

  get waiting(): number {
    return this.#waiting.size
  }

  /** The only handler of this name has left, and will be back soon. */
  expect(name: string): void {
    this.#expected.delete(name)
    if (this.#expected.size >= NAMES_MAX) this.#dropOld()
    if (this.#expected.size < NAMES_MAX) this.#expected.set(name, this.clock.monotonicMs() + EXPECTED_MS)
  }

  /** Another node is about to report its handlers. Until `settled`, any name may get a handler. */
  unsettled(): void {
    this.#unsettled++
  }

  settled(): void {
    this.#unsettled--
    if (this.#unsettled === 0) this.#release(({ name }) => !this.#isExpected(name))
  }

  /** False: no handler of this name is expected, or too many messages wait. */
  canHold(name: string): boolean {
    if (this.#isClosed) return false
    if (this.#unsettled === 0 && (this.#expected.size === 0 || !this.#isExpected(name))) return false
    return this.#waiting.size < WAITING_MAX
  }

  /** False if `canHold` is false: the item does not wait. */
  hold(name: string, item: T): boolean {
    if (!this.canHold(name)) return false
    const timer = this.clock.after(WAIT_MS, () => {
      if (this.#waiting.delete(item)) this.retry(item, true)
    })
    this.#waiting.set(item, { item, name, timer })
    return true
  }

  /** False: it does not wait (any more). */
  remove(item: T): boolean {
    this.#waiting.get(item)?.timer.cancel()
    return this.#waiting.delete(item)
  }

  /** The name has a handler again. */
  arrived(name: string): void {
    if (this.#expected.size === 0 && this.#waiting.size === 0) return
    this.#expected.delete(name)
    this.#release(waiting => waiting.name === name)
  }

  /** Passes all waiting items to `retry` as late, and lets no others wait. */
  close(): void {
    this.#isClosed = true
    for (const [item, { timer }] of [...this.#waiting]) {
      timer.cancel()
      if (this.#waiting.delete(item)) this.retry(item, true)
    }
  }

  #isExpected(name: string): boolean {
    const untilMs = this.#expected.get(name)
    return untilMs !== undefined && this.clock.monotonicMs() < untilMs
  }

  #release(isMeant: (waiting: Waiting<T>) => boolean): void {
    const released = [...this.#waiting.values()].filter(isMeant)
    for (const { item } of released) this.remove(item)
    for (const { item } of released) this.retry(item, false)
  }

  #dropOld(): void {
    const now = this.clock.monotonicMs()
    for (const [name, untilMs] of this.#expected) {
      if (untilMs > now) return
      this.#expected.delete(name)
    }
  }
}
