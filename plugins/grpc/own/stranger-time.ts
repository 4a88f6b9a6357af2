/** Time for all strangers together, from one tick of the transport to the next. */
const MS_PER_TICK = 10

/** Limits the time that the node spends on reading from connections that have shown no token. Refusing a call costs time, too. */
export class StrangerTime {
  /** Connections that have more to read, in the order of their turns. Each entry reads on when it is called. */
  readonly waiting = new Set<() => void>()
  #leftMs = MS_PER_TICK

  get isUsedUp(): boolean {
    return this.#leftMs <= 0
  }

  spend(ms: number): void {
    this.#leftMs -= ms
  }

  tick(): void {
    this.#leftMs = MS_PER_TICK
    for (const readOn of this.waiting) {
      if (this.isUsedUp) return
      this.waiting.delete(readOn)
      readOn()
    }
  }
}
