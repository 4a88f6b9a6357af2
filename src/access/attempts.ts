import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'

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
  readonly #failures: LRUCache<string, Failures>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#failures = lruCache(KEYS_MAX, { clock, ttlMs: FORGET_MS })
  }

  get size(): number {
    this.#failures.purgeStale()
    return this.#failures.size
  }

  /** Time until an attempt with all of these keys is allowed; 0: now. */
  waitMs(...keys: readonly string[]): number {
    const nowMs = this.clock.monotonicMs()
    return Math.max(0, ...keys.map(key => this.#untilMs(key) - nowMs))
  }

  failed(...keys: readonly string[]): void {
    const nowMs = this.clock.monotonicMs()
    for (const key of keys)
      this.#failures.set(key, { count: (this.#failures.peek(key)?.count ?? 0) + 1, lastMs: nowMs })
  }

  succeeded(...keys: readonly string[]): void {
    for (const key of keys) this.#failures.delete(key)
  }

  #untilMs(key: string): number {
    const found = this.#failures.peek(key)
    return found === undefined ? 0 : found.lastMs + waitMsAfter(found.count)
  }
}

/** How long the next attempt has to wait after this many failures. */
export function waitMsAfter(failures: number): number {
  return failures <= FREE_FAILURES
    ? 0
    : Math.min(WAIT_MS_MAX, FIRST_WAIT_MS * 2 ** (failures - FREE_FAILURES - 1))
}
