/** Limits the number of states that a node holds open for its peers. Waiting groups are served in FIFO order. */
export class TransferSlots {
  /** At most one callback per group. */
  readonly #waiting = new Set<() => void>()

  constructor(private free: number) {}

  get waiting(): number {
    return this.#waiting.size
  }

  /** Acquires a slot. If none is free, returns false and calls `retry` when one is released. `retry` must call `take` synchronously. */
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
