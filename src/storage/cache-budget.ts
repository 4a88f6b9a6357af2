/**
 * Bounds the sum of caches of which each context has its own. Above the bound, the caches that were filled longest ago are emptied,
 * but never the one that is being filled. A cache is known by the function that empties it.
 */
export class CacheBudget {
  readonly #sizes = new Map<() => void, number>()
  #newest: (() => void) | undefined
  #used = 0

  constructor(private readonly max: number) {}

  get used(): number {
    return this.#used
  }

  /** The cache has this size now, in the unit of `max`. */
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

  forget(empty: () => void): void {
    this.#used -= this.#sizes.get(empty) ?? 0
    this.#sizes.delete(empty)
    if (empty === this.#newest) this.#newest = undefined
  }
}
