import type { QueryRegistration } from './query-handler.js'

/** Selects one instance of a component to handle a query. The default is `LoadBalancer`. */
export interface HandlerSelector {
  /** Returns the selected candidate, or undefined if the list is empty. */
  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined
}

/** Rotates among the local instances, or among all if none is local. Ignores load and errors. */
export class LocalRoundRobinSelector implements HandlerSelector {
  #counter = 0

  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined {
    const local = candidates.filter(({ stream }) => stream.node === undefined)
    const eligible = local.length > 0 ? local : candidates
    if (eligible.length === 0) return undefined
    this.#counter = (this.#counter + 1) % Number.MAX_SAFE_INTEGER
    return eligible[this.#counter % eligible.length]
  }
}
