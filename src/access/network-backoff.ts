import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'
import { backoffMs, FAILURE_TTL_MS } from './login-backoff.js'

/** Number of distinct failed user names at which the backoff reaches its maximum. */
const NAMES_MAX = 12
const NETWORKS_MAX = 10_000

interface Guess {
  readonly name: string
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Applies backoff to a network that tries many user names (password spraying). It counts distinct names rather than failures because all
 * users behind a proxy share one address, and a script that retries an outdated password must not delay the others.
 */
export class NetworkBackoff {
  /** The user names that failed from each network, sorted by the time of their last failure. */
  readonly #networks: LRUCache<string, readonly Guess[]>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#networks = lruCache(NETWORKS_MAX, { clock, ttlMs: FAILURE_TTL_MS })
  }

  /**
   * Returns the time until the network may try this user name, or 0 if it may try now. If this name has failed before, the delay runs from
   * the network's latest failure. Otherwise it runs from the last time that a new name failed.
   */
  waitMs(network: string, name: string): number {
    const guesses = this.#recent(network)
    const hasFailed = guesses.some(guess => guess.name === name)
    const sinceMs = Math.max(...guesses.map(({ firstMs, lastMs }) => (hasFailed ? lastMs : firstMs)))
    return Math.max(0, sinceMs + backoffMs(guesses.length) - this.clock.monotonicMs())
  }

  failed(network: string, name: string): void {
    const lastMs = this.clock.monotonicMs()
    const firstMs = this.#recent(network).find(guess => guess.name === name)?.firstMs ?? lastMs
    const guesses = [...this.#without(network, name), { name, firstMs, lastMs }]
    this.#networks.set(network, guesses.slice(-NAMES_MAX))
  }

  /** Clears the failures of this name only. Otherwise an attacker with one valid account could reset the backoff by logging in. */
  succeeded(network: string, name: string): void {
    if (this.#networks.has(network))
      this.#networks.set(network, this.#without(network, name), { noUpdateTTL: true })
  }

  #without(network: string, name: string): readonly Guess[] {
    return this.#recent(network).filter(guess => guess.name !== name)
  }

  #recent(network: string): readonly Guess[] {
    const nowMs = this.clock.monotonicMs()
    return (this.#networks.peek(network) ?? []).filter(({ lastMs }) => nowMs - lastMs < FAILURE_TTL_MS)
  }
}
