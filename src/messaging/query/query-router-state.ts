import { type RouterOptions, RouterState } from '../handlers/router-state.js'
import { emptySubscriptionCounts } from '../subscription/subscription-stats.js'
import type { ConsistencyGate } from './consistency-gate.js'
import { type HandlerSelector, LocalRoundRobinSelector } from './handler-selector.js'
import { LoadBalancer } from './load-balancer.js'

/** Minimum interval between two log lines about ejections. */
const EJECTION_LOG_MS = 10_000

export interface QueryOptions extends RouterOptions {
  /** How long a query may wait in a handler's queue if its request sets no timeout. */
  readonly waitMs: number
  /** Maximum number of subscription queries in progress in one context on this node. Those of other callers count half. */
  readonly subscriptionsMax: number
  readonly selector: 'round-robin' | 'metrics'
  /** The `metrics` selector ignores latency until the instances have responded to this many queries each, on average. */
  readonly selectorRequestsMin: number
}

/** The state that all contexts of the query router share. Subscription queries are counted separately from other queries. */
export class QueryRouterState extends RouterState<QueryOptions> {
  readonly subscriptions = emptySubscriptionCounts()
  gate: ConsistencyGate | undefined
  /** Number of times that an instance was ejected for a query name. */
  ejections = 0
  #ejectionLoggedAtMs = Number.NEGATIVE_INFINITY

  /** Creates the selector for the instances of one component that handle `query`. */
  createSelector(context: string, query: string): HandlerSelector {
    if (this.options.selector === 'round-robin') return new LocalRoundRobinSelector()
    return new LoadBalancer({
      requestsMin: this.options.selectorRequestsMin,
      now: () => this.clock.monotonicMs(),
      random: this.random,
      ejected: (clientId, durationMs) => this.#ejected({ context, query, clientId, durationMs })
    })
  }

  #ejected(fields: object): void {
    this.ejections++
    const nowMs = this.clock.monotonicMs()
    if (nowMs - this.#ejectionLoggedAtMs < EJECTION_LOG_MS) return
    this.#ejectionLoggedAtMs = nowMs
    this.log.warn(
      { ...fields, ejections: this.ejections },
      'ejected a query handler that fails or does not respond while other instances succeed; check that instance'
    )
  }
}
