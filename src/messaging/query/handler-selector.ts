import type { QueryRegistration } from './query-registration.js'

/** Selects one instance of a component to handle a query. */
export interface HandlerSelector {
  /** Returns the selected candidate, or undefined if the list is empty. */
  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined
}

/** One in this many queries is assigned round-robin. Otherwise the latency of a slow instance would never be measured again. */
const MEASURE_EVERY = 20
/** Instances count as equally fast if their expected latency is within this margin of the lowest. They are then selected round-robin. */
const SLACK_FACTOR = 1.25
const SLACK_MS = 1

/** Prefers the instances that are likely to respond first: those with low latency and few outstanding queries. */
export class LowestLatencySelector implements HandlerSelector {
  readonly #roundRobin = new RoundRobinSelector()
  #count = 0

  constructor(private readonly requestsMin: number) {}

  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined {
    this.#count = (this.#count + 1) % MEASURE_EVERY
    if (this.#count === 0 || candidates.some(({ completed }) => completed < this.requestsMin)) {
      return this.#roundRobin.next(candidates)
    }
    return this.#roundRobin.next(fastest(candidates))
  }
}

function fastest(candidates: readonly QueryRegistration[]): readonly QueryRegistration[] {
  const limitMs = Math.min(...candidates.map(expectedMs)) * SLACK_FACTOR + SLACK_MS
  return candidates.filter(candidate => expectedMs(candidate) <= limitMs)
}

function expectedMs({ averageMs, stream }: QueryRegistration): number {
  return averageMs * (1 + stream.tasks.size)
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
