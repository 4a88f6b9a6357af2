/** Tracks the streams that this node proxies to peers. They have no local service that would end them during shutdown. */
export class ProxiedStreams {
  readonly #ends = new Set<() => void>()
  #isStopping = false

  /** Registers `end` to run on shutdown. Returns a function that unregisters it. */
  add(end: () => void): () => void {
    this.#ends.add(end)
    // Deferred, because the stream is still being opened.
    if (this.#isStopping) setImmediate(() => this.#endAll())
    return () => this.#ends.delete(end)
  }

  stop(): void {
    this.#isStopping = true
    this.#endAll()
  }

  #endAll(): void {
    const ends = [...this.#ends]
    this.#ends.clear()
    for (const end of ends) end()
  }
}
