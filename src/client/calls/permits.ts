/** Grants the server a window of permits, and returns each one when its message has been processed. */
export class Permits {
  /** The permits that the server has, or has spent on messages that are still under way. */
  #granted: number
  #returnable = 0

  constructor(
    window: number,
    private readonly grant: (count: number) => void
  ) {
    this.#granted = window
    grant(window)
  }

  received(): void {
    this.#granted--
    this.#flush()
  }

  processed(count = 1): void {
    this.#returnable += count
    this.#flush()
  }

  /** Returns permits in batches, but always before the server runs out, however many messages are still being processed. */
  #flush(): void {
    const count = this.#returnable
    if (count === 0 || count < this.#granted) return
    this.#granted += count
    this.#returnable = 0
    this.grant(count)
  }
}
