/**
 * Lets concurrent callers share one run of an operation. Nothing is cached: the first call after a run has settled starts a new run.
 *
 * A caller may join a run that is already in progress, and so get a stale result. If that is unacceptable, use `coalesced` or `batched`.
 */
export class SingleFlight<T = void> {
  #current: Promise<T> | undefined

  /** The run in progress, or undefined if there is none. */
  get current(): Promise<T> | undefined {
    return this.#current
  }

  /** Joins the run in progress, or starts a run by calling `operation` synchronously. All callers share its result or error. */
  run(operation: () => Promise<T>): Promise<T> {
    this.#current ??= operation().finally(() => {
      this.#current = undefined
    })
    return this.#current
  }
}
