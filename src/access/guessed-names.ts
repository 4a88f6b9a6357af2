import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'
import { FORGET_MS, waitMsAfter } from './attempts.js'

/** More names than these do not make the wait longer. */
const NAMES_MAX = 12
const NETWORKS_MAX = 10_000

interface Guess {
  readonly name: string
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Slows a network that tries many names. It counts names and not failures, because all users behind a proxy have one address: a script
 * that repeats an old password must not hold up the others.
 */
export class GuessedNames {
  /** The names of each network are sorted by the time of their last failure. */
  readonly #networks: LRUCache<string, readonly Guess[]>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#networks = lruCache(NETWORKS_MAX, { clock, ttlMs: FORGET_MS })
  }

  get size(): number {
    this.#networks.purgeStale()
    return this.#networks.size
  }

  /** Time until this name may be tried; 0: now. Names that have failed wait after each failure, others only after that of a new name. */
  waitMs(network: string, name: string): number {
    const guesses = this.#recent(network)
    const hasFailed = guesses.some(guess => guess.name === name)
    const sinceMs = Math.max(...guesses.map(({ firstMs, lastMs }) => (hasFailed ? lastMs : firstMs)))
    return Math.max(0, sinceMs + waitMsAfter(guesses.length) - this.clock.monotonicMs())
  }

  failed(network: string, name: string): void {
    const lastMs = this.clock.monotonicMs()
    const firstMs = this.#recent(network).find(guess => guess.name === name)?.firstMs ?? lastMs
    const guesses = [...this.#without(network, name), { name, firstMs, lastMs }]
    this.#networks.set(network, guesses.slice(-NAMES_MAX))
  }

  /** Forgets only this name. Otherwise the owner of one account could guess at all others. */
  succeeded(network: string, name: string): void {
    if (this.#networks.has(network))
      this.#networks.set(network, this.#without(network, name), { noUpdateTTL: true })
  }

  #without(network: string, name: string): readonly Guess[] {
    return this.#recent(network).filter(guess => guess.name !== name)
  }

  #recent(network: string): readonly Guess[] {
    const nowMs = this.clock.monotonicMs()
    return (this.#networks.peek(network) ?? []).filter(({ lastMs }) => nowMs - lastMs < FORGET_MS)
  }
}
