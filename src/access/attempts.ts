import type { Clock } from '../kernel/index.js'

/** The first failures cause no wait, because people mistype passwords. */
const FREE_FAILURES = 5
const FIRST_WAIT_MS = 1_000
const WAIT_MS_MAX = 60_000
/** The failures of a key are forgotten when there was no further one for this long. */
export const FORGET_MS = 15 * 60_000
const KEYS_MAX = 10_000

interface Failures {
  readonly count: number
  readonly lastMs: number
}

/** Counts failed logins by key. Each further failure doubles the wait before the next attempt. */
export class Attempts {
  /** Sorted by the time of the last failure. */
  readonly #failures = new Map<string, Failures>()

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  get size(): number {
    return this.#failures.size
  }

  /** Time until an attempt with all of these keys is allowed; 0: now. */
  waitMs(...keys: readonly string[]): number {
    const nowMs = this.clock.monotonicMs()
    return Math.max(0, ...keys.map(key => this.#untilMs(key) - nowMs))
  }

  failed(...keys: readonly string[]): void {
    const nowMs = this.clock.monotonicMs()
    for (const key of keys) {
      const count = (this.#find(key)?.count ?? 0) + 1
      this.#failures.delete(key)
      this.#failures.set(key, { count, lastMs: nowMs })
    }
    for (const [key, { lastMs }] of this.#failures) {
      if (this.#failures.size <= KEYS_MAX && nowMs - lastMs < FORGET_MS) break
      this.#failures.delete(key)
    }
  }

  succeeded(...keys: readonly string[]): void {
    for (const key of keys) this.#failures.delete(key)
  }

  #untilMs(key: string): number {
    const found = this.#find(key)
    return found === undefined ? 0 : found.lastMs + waitMsAfter(found.count)
  }

  #find(key: string): Failures | undefined {
    const found = this.#failures.get(key)
    return found !== undefined && this.clock.monotonicMs() - found.lastMs < FORGET_MS ? found : undefined
  }
}

/** How long the next attempt has to wait after this many failures. */
export function waitMsAfter(failures: number): number {
  return failures <= FREE_FAILURES
    ? 0
    : Math.min(WAIT_MS_MAX, FIRST_WAIT_MS * 2 ** (failures - FREE_FAILURES - 1))
}
