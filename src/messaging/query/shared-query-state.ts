import { HeldBytes } from '../flow/held-bytes.js'
import { RouterState } from '../handlers/router-state.js'
import { noSubscriptions } from '../subscription/subscription-stats.js'
import type { QueryOptions } from './query-options.js'

/** The state that all contexts of the query router share. Subscription queries are counted separately from other queries. */
export class SharedQueryState extends RouterState<QueryOptions> {
  readonly subscriptions = noSubscriptions()
  readonly heldBySubscriptions = new HeldBytes(this.options.heldBytesMax)
}
