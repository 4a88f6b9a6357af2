import type { Clock } from '../../kernel/index.js'
import type { Admission } from '../admission.js'
import { HeldBytes } from '../flow/held-bytes.js'
import { noSubscriptions } from '../subscription/subscription-stats.js'
import type { QueryOptions } from './query-options.js'
import { QueryStats } from './query-stats.js'

/** What the queries of all contexts share. */
export class SharedQueryState {
  readonly stats: QueryStats
  readonly subscriptions = noSubscriptions()
  readonly heldByQueries: HeldBytes
  readonly heldBySubscriptions: HeldBytes
  /** Queries in progress. */
  active = 0

  constructor(
    readonly options: QueryOptions,
    readonly clock: Clock,
    readonly randomId: () => string,
    readonly admission: Admission
  ) {
    this.stats = new QueryStats(clock)
    this.heldByQueries = new HeldBytes(options.heldBytesMax)
    this.heldBySubscriptions = new HeldBytes(options.heldBytesMax)
  }
}
