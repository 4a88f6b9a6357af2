import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'
import { backoffMs, FAILURE_TTL_MS } from './login-backoff.js'

/** The backoff reaches its maximum once logins have failed for this many distinct user names. */
const NAMES_MAX = 12
const NETWORKS_MAX = 10_000

interface Guess {
  readonly name: string
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Applies backoff to a network that tries many user names (password spraying). It counts distinct names rather than failures. All users
 * behind a proxy share one address, so counting failures would let one script with an outdated password delay all of them.
 */
export class PasswordSprayBackoff {
  /** For each network, the user names with failed logins, sorted by the time of their last failure. */
  readonly #networks: LRUCache<string, readonly Guess[]>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#networks = lruCache(NETWORKS_MAX, { clock, ttlMs: FAILURE_TTL_MS })
  }

  /**
   * Returns the time until the network may try this user name, or 0 if it may try now. If a login with this name has already failed, the
   * delay starts at the network's latest failure. Otherwise it starts at the latest failure that involved a previously untried name.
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
