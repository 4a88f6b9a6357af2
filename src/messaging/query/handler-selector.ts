import { RoundRobin } from '../routing/round-robin.js'
import type { QueryRegistration } from './query-registration.js'

/** Chooses one of the instances of a component. */
export interface HandlerSelector {
  /** Undefined only if there are no candidates. */
  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined
}

/** One of this many queries goes to the next instance in turn. Otherwise a slow instance would never be measured again. */
const MEASURE_EVERY = 20
/** Instances that are slower than the best one by at most this much count as equal and take turns. */
const SLACK_FACTOR = 1.25
const SLACK_MS = 1

/** Prefers the instances that will probably answer first: those with short durations and few open queries. */
export class MetricsSelector implements HandlerSelector {
  readonly #turns = new RoundRobin()
  #count = 0

  constructor(private readonly requestsMin: number) {}

  next(candidates: readonly QueryRegistration[]): QueryRegistration | undefined {
    this.#count = (this.#count + 1) % MEASURE_EVERY
    if (this.#count === 0 || candidates.some(({ answered }) => answered < this.requestsMin)) {
      return this.#turns.next(candidates)
    }
    return this.#turns.next(fast(candidates))
  }
}

function fast(candidates: readonly QueryRegistration[]): readonly QueryRegistration[] {
  const limitMs = Math.min(...candidates.map(expectedMs)) * SLACK_FACTOR + SLACK_MS
  return candidates.filter(candidate => expectedMs(candidate) <= limitMs)
}

function expectedMs({ averageMs, stream }: QueryRegistration): number {
  return averageMs * (1 + stream.tasks.size)
}
