import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'

/** The first few failures incur no delay, because people mistype passwords. */
const FREE_FAILURES = 5
const FIRST_WAIT_MS = 1_000
const WAIT_MS_MAX = 60_000
/** Failed logins for a key are forgotten after this long without a new failure. */
export const FAILURE_TTL_MS = 15 * 60_000
const KEYS_MAX = 10_000

interface Failures {
  readonly count: number
  readonly lastMs: number
}

/** Applies exponential backoff to failed logins, per key. */
export class LoginBackoff {
  readonly #failures: LRUCache<string, Failures>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#failures = lruCache(KEYS_MAX, { clock, ttlMs: FAILURE_TTL_MS })
  }

  /** Returns the time until the key may try again, or 0 if it may try now. */
  waitMs(key: string): number {
    const failures = this.#failures.peek(key)
    if (failures === undefined) return 0
    return Math.max(0, failures.lastMs + backoffMs(failures.count) - this.clock.monotonicMs())
  }

  failed(key: string): void {
    const count = (this.#failures.peek(key)?.count ?? 0) + 1
    this.#failures.set(key, { count, lastMs: this.clock.monotonicMs() })
  }

  succeeded(key: string): void {
    this.#failures.delete(key)
  }
}

/** Returns the delay, in milliseconds, that follows this many failures. */
export function backoffMs(failures: number): number {
  return failures <= FREE_FAILURES
    ? 0
    : Math.min(WAIT_MS_MAX, FIRST_WAIT_MS * 2 ** (failures - FREE_FAILURES - 1))
}
