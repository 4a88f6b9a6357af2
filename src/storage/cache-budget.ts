/**
 * A size limit that is shared by per-context caches. When their total size exceeds the limit, the least recently updated caches are
 * cleared. The cache that is currently being updated is never cleared. Each cache is identified by its `clear` callback.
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
  update(clear: () => void, size: number): void {
    this.#used += size - (this.#sizes.get(clear) ?? 0)
    if (clear !== this.#newest) this.#sizes.delete(clear)
    this.#newest = clear
    this.#sizes.set(clear, size)
    while (this.#used > this.max && this.#sizes.size > 1) {
      const [clearOldest] = this.#sizes.keys()
      this.remove(clearOldest!)
      clearOldest!()
    }
  }

  /** Stops tracking a cache, without clearing it. */
  remove(clear: () => void): void {
    this.#used -= this.#sizes.get(clear) ?? 0
    this.#sizes.delete(clear)
    if (clear === this.#newest) this.#newest = undefined
  }
}
