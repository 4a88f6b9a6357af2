import { ByteBudget } from '../flow/byte-budget.js'
import { RouterState } from '../handlers/router-state.js'
import { emptySubscriptionCounts } from '../subscription/subscription-stats.js'
import type { QueryOptions } from './query-options.js'

/** The state that all contexts of the query router share. Subscription queries are counted separately from other queries. */
export class SharedQueryState extends RouterState<QueryOptions> {
  readonly subscriptions = emptySubscriptionCounts()
  readonly subscriptionBudget = new ByteBudget(this.options.heldBytesMax)
}
