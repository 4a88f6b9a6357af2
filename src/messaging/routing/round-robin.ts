/** Round-robin selection from a list of candidates that may change between calls. */
export class RoundRobin {
  #counter = 0

  /** Returns the next candidate, or undefined if the list is empty. */
  next<C>(candidates: readonly C[]): C | undefined {
    if (candidates.length === 0) return undefined
    this.#counter = (this.#counter + 1) % Number.MAX_SAFE_INTEGER
    return candidates[this.#counter % candidates.length]
  }
}
