/** Subscription query counters for one query name, one component, or the whole node. */
export interface SubscriptionCounts {
  /** Number of subscription queries since startup. */
  total: number
  active: number
  updates: number
}

const KEYS_MAX = 10_000
/** Maximum key length. It bounds memory, because callers choose the names and a counter outlives its subscription queries. */
const KEY_CHARACTERS_MAX = 2048

/**
 * Subscription query counters by key. Callers control the keys, so the table is bounded. When it is full, a new key evicts the oldest idle
 * key, meaning one that has no active subscription query. If no key is idle, the new key is not counted.
 */
export class SubscriptionCountTable {
  readonly #counts = new Map<string, SubscriptionCounts>()

  constructor(private readonly max = KEYS_MAX) {}

  get(key: string): SubscriptionCounts {
    const existing = this.#counts.get(key)
    if (existing !== undefined) return existing
    const created = emptySubscriptionCounts()
    if (key.length > KEY_CHARACTERS_MAX) return created
    if (this.#counts.size < this.max || this.#evictOldest()) this.#counts.set(key, created)
    return created
  }

  entries(): IterableIterator<[string, Readonly<SubscriptionCounts>]> {
    return this.#counts.entries()
  }

  #evictOldest(): boolean {
    for (const [key, { active }] of this.#counts) if (active === 0) return this.#counts.delete(key)
    return false
  }
}

export function emptySubscriptionCounts(): SubscriptionCounts {
  return { total: 0, active: 0, updates: 0 }
}
