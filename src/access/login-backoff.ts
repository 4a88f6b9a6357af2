import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'

/** The first few failures incur no delay, because people mistype passwords. */
const FREE_FAILURES = 5
const FIRST_WAIT_MS = 1_000
const WAIT_MS_MAX = 60_000
/** A key's failures are forgotten this long after the last one. */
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

  /** Number of keys with recent failures. */
  get size(): number {
    this.#failures.purgeStale()
    return this.#failures.size
  }

  /** Returns the time until all of these keys may try again, or 0 if they may try now. */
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
    return found === undefined ? 0 : found.lastMs + backoffMs(found.count)
  }
}

/** Returns the delay, in milliseconds, that follows this many failures. */
export function backoffMs(failures: number): number {
  return failures <= FREE_FAILURES
    ? 0
    : Math.min(WAIT_MS_MAX, FIRST_WAIT_MS * 2 ** (failures - FREE_FAILURES - 1))
}
