/** The processing time available to all unauthenticated connections combined, per transport tick. */
const MS_PER_TICK = 10

/** Limits the CPU time spent on input from unauthenticated connections, because even rejecting a call takes time. */
export class UnauthenticatedThrottle {
  /** Throttled connections in FIFO order. Calling an entry resumes that connection. */
  readonly waiting = new Set<() => void>()
  #leftMs = MS_PER_TICK

  get isExhausted(): boolean {
    return this.#leftMs <= 0
  }

  spend(ms: number): void {
    this.#leftMs -= ms
  }

  tick(): void {
    this.#leftMs = MS_PER_TICK
    for (const resume of this.waiting) {
      if (this.isExhausted) return
      this.waiting.delete(resume)
      resume()
    }
  }
}
