/** Counts of the subscription queries of one query name, of one component, or of all. */
export interface SubscriptionCounts {
  /** Since the start. */
  total: number
  active: number
  updates: number
}

const KEYS_MAX = 10_000
/** Callers choose the names, and the table outlives their messages. Longer keys are not counted. */
const KEY_CHARACTERS_MAX = 2048

/**
 * Counts by key. Callers choose the keys, so the table is bounded: a new key replaces the oldest one that has no active
 * subscription query. If all keys have one, new keys are not counted.
 */
export class SubscriptionCountTable {
  readonly #counts = new Map<string, SubscriptionCounts>()

  constructor(private readonly max = KEYS_MAX) {}

  get(key: string): SubscriptionCounts {
    const found = this.#counts.get(key)
    if (found !== undefined) return found
    const created = noSubscriptions()
    if (key.length > KEY_CHARACTERS_MAX) return created
    if (this.#counts.size < this.max || this.#evictOldest()) this.#counts.set(key, created)
    return created
  }

  /** Zero for a key that was never counted. */
  read(key: string): Readonly<SubscriptionCounts> {
    return this.#counts.get(key) ?? noSubscriptions()
  }

  entries(): IterableIterator<[string, Readonly<SubscriptionCounts>]> {
    return this.#counts.entries()
  }

  #evictOldest(): boolean {
    for (const [key, { active }] of this.#counts) if (active === 0) return this.#counts.delete(key)
    return false
  }
}

export function noSubscriptions(): SubscriptionCounts {
  return { total: 0, active: 0, updates: 0 }
}
