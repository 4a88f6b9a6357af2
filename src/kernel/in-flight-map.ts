/** The entries are copied after this many insertions per entry, which keeps the cost of an insertion constant. */
const INSERTIONS_PER_ENTRY = 16
const INSERTIONS_MIN = 256

/**
 * A long-lived map of short-lived entries, such as the calls in progress.
 *
 * A plain `Map` replaces its hash table after a few deletions, and once one table has reached V8's old generation, all later ones are
 * allocated there. The discarded tables still refer to their values, so finished calls survive until the next full garbage collection. That
 * costs a quarter of a command's CPU time. This class regularly moves its entries to a new `Map`, which starts in the young generation.
 */
export class InFlightMap<Key, Value> {
  #entries = new Map<Key, Value>()
  #insertions = 0

  get size(): number {
    return this.#entries.size
  }

  has(key: Key): boolean {
    return this.#entries.has(key)
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key)
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value)
    if (++this.#insertions < INSERTIONS_MIN + INSERTIONS_PER_ENTRY * this.size) return
    this.#insertions = 0
    this.#entries = new Map(this.#entries)
  }

  delete(key: Key): void {
    this.#entries.delete(key)
  }

  /** Yields the values in insertion order. It skips those that are deleted meanwhile, and may skip those that are set meanwhile. */
  *values(): Iterable<Value> {
    const entries = this.#entries
    for (const [key, value] of entries) if (entries === this.#entries || this.get(key) === value) yield value
  }
}
