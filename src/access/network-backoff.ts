import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'
import { backoffMs, FAILURE_TTL_MS } from './login-backoff.js'

/** The backoff reaches its maximum at this many names. */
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
  /** Each network's names, sorted by the time of their last failure. */
  readonly #networks: LRUCache<string, readonly Guess[]>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#networks = lruCache(NETWORKS_MAX, { clock, ttlMs: FAILURE_TTL_MS })
  }

  /**
   * Returns the time until the network may try this name, or 0 if it may try now. For a name that has already failed, every failure
   * restarts the delay; for other names, only the failure of a new name does.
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

  /** Clears the failures of this name only; otherwise the owner of one account could reset the backoff and attack all others. */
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
