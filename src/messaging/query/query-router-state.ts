import type { RouterOptions } from '../handlers/router-state.js'
import { RouterState } from '../handlers/router-state.js'
import { emptySubscriptionCounts } from '../subscription/subscription-stats.js'

export interface QueryOptions extends RouterOptions {
  /** How long a query may wait in a handler's queue if its request sets no timeout. */
  readonly waitMs: number
  /** The server terminates a stream that has this many unsent bytes. */
  readonly unsentBytesMax: number
  /** Maximum number of subscription queries in progress in one context on this node. */
  readonly subscriptionsMax: number
  readonly selector: 'round-robin' | 'metrics'
  /** The `metrics` selector ignores latency until every instance has completed this many queries. */
  readonly selectorRequestsMin: number
}

/** The state that all contexts of the query router share. Subscription queries are counted separately from other queries. */
export class QueryRouterState extends RouterState<QueryOptions> {
  readonly subscriptions = emptySubscriptionCounts()
}
