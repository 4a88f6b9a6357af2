import type { Clock } from '../kernel/index.js'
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
  /** Networks and their names are sorted by the time of the last failure. */
  readonly #networks = new Map<string, readonly Guess[]>()

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  get size(): number {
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
    this.#networks.delete(network)
    this.#networks.set(network, guesses.slice(-NAMES_MAX))
    for (const oldest of this.#networks.keys()) {
      if (this.size <= NETWORKS_MAX && this.#recent(oldest).length > 0) break
      this.#networks.delete(oldest)
    }
  }

  /** Forgets only this name. Otherwise the owner of one account could guess at all others. */
  succeeded(network: string, name: string): void {
    if (this.#networks.has(network)) this.#networks.set(network, this.#without(network, name))
  }

  #without(network: string, name: string): readonly Guess[] {
    return this.#recent(network).filter(guess => guess.name !== name)
  }

  #recent(network: string): readonly Guess[] {
    const nowMs = this.clock.monotonicMs()
    return (this.#networks.get(network) ?? []).filter(({ lastMs }) => nowMs - lastMs < FORGET_MS)
  }
}
