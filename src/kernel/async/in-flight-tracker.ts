/** Tracks operations in progress, so that a component can wait for them before closing its resources. */
export class InFlightTracker {
  readonly #operations = new Set<Promise<unknown>>()

  /** Tracks the operation until it settles, and returns it. */
  track<T>(operation: Promise<T>): Promise<T> {
    const forget = () => this.#operations.delete(operation)
    this.#operations.add(operation)
    operation.then(forget, forget)
    return operation
  }

  /** Resolves once no operation is in progress, including those that start meanwhile. Never rejects. */
  async idle(): Promise<void> {
    while (this.#operations.size > 0) await Promise.allSettled(this.#operations)
  }
}
