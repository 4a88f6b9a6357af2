/** Bounds the states that a node holds open for its peers. Groups that find no place are called in the order in which they asked. */
export class TransferPlaces {
  /** At most one for each group. */
  readonly #waiting = new Set<() => void>()

  constructor(private free: number) {}

  get waiting(): number {
    return this.#waiting.size
  }

  /** False: all places are taken. `retry` is called when one is free, and must take it at once if it still needs it. */
  take(retry: () => void): boolean {
    if (this.free === 0) {
      this.#waiting.add(retry)
      return false
    }
    this.free--
    return true
  }

  release(): void {
    this.free++
    for (const retry of this.#waiting) {
      if (this.free === 0) return
      this.#waiting.delete(retry)
      retry()
    }
  }
}
