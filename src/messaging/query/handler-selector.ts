import type { QueryRegistration } from './query-registration.js'

/** Selects one instance of a component to handle a query. The default is `LoadBalancer`. */
export interface HandlerSelector {
  /** Returns the selected candidate, or undefined if the list is empty. */
  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined
}

/** Rotates among the local instances, or among all if none is local. Ignores load and errors. */
export class LocalRoundRobinSelector implements HandlerSelector {
  readonly #roundRobin = new RoundRobinSelector()

  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined {
    const local = candidates.filter(({ stream }) => stream.node === undefined)
    return this.#roundRobin.next(local.length > 0 ? local : candidates)
  }
}

/** Round-robin selection from a list of candidates that may change between calls. */
export class RoundRobinSelector {
  #counter = 0

  /** Returns the next candidate, or undefined if the list is empty. */
  next<C>(candidates: readonly C[]): C | undefined {
    if (candidates.length === 0) return undefined
    this.#counter = (this.#counter + 1) % Number.MAX_SAFE_INTEGER
    return candidates[this.#counter % candidates.length]
  }
}
