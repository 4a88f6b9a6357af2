/**
 * A shared size limit for per-context caches. When their total size exceeds the limit, the least recently updated caches are cleared, but
 * never the one that is being updated. Each cache is identified by the function that clears it.
 */
export class CacheBudget {
  readonly #sizes = new Map<() => void, number>()
  #newest: (() => void) | undefined
  #used = 0

  constructor(private readonly max: number) {}

  get used(): number {
    return this.#used
  }

  /** Records the current size of a cache, in the same unit as `max`, and clears other caches if the total exceeds the limit. */
  filled(empty: () => void, size: number): void {
    this.#used += size - (this.#sizes.get(empty) ?? 0)
    if (empty !== this.#newest) this.#sizes.delete(empty)
    this.#newest = empty
    this.#sizes.set(empty, size)
    while (this.#used > this.max && this.#sizes.size > 1) {
      const [emptyOldest] = this.#sizes.keys()
      this.forget(emptyOldest!)
      emptyOldest!()
    }
  }

  /** Stops tracking a cache, without clearing it. */
  forget(empty: () => void): void {
    this.#used -= this.#sizes.get(empty) ?? 0
    this.#sizes.delete(empty)
    if (empty === this.#newest) this.#newest = undefined
  }
}
