/**
 * Lets concurrent callers share one run of an operation. Nothing is cached: the first call after a run has settled starts a new one.
 *
 * A caller may join a run that started before its call, and so get a stale result. `coalesced` and `batched` rule that out.
 */
export class SingleFlight<T = void> {
  #current: Promise<T> | undefined

  /** The run in progress, or undefined if there is none. */
  get current(): Promise<T> | undefined {
    return this.#current
  }

  /** Returns the run in progress, or else calls `operation` synchronously. All callers of a run get the same result or error. */
  run(operation: () => Promise<T>): Promise<T> {
    this.#current ??= operation().finally(() => {
      this.#current = undefined
    })
    return this.#current
  }
}
