import { counter, gauge, type Measurement, type Tags } from '../../src/kernel/index.js'
import type { QueryRouter, SubscriptionCounts } from '../../src/messaging/index.js'

const HELP = {
  total: 'Subscription queries since startup',
  updates: 'Updates forwarded to subscribers',
  active: 'Subscription queries in progress'
}

/** Returns the subscription query metrics, under the names introduced in Axon Server 2023.2. */
export function* subscriptionMetrics({ subscriptions }: QueryRouter): Iterable<Measurement> {
  const prefix = 'axon.queries.subscriptionquery'
  yield counter(`${prefix}.throughput.total`, HELP.total, subscriptions.total)
  yield counter(`${prefix}.throughput.updates`, HELP.updates, subscriptions.updates)
  yield gauge(`${prefix}.saturation.active`, HELP.active, subscriptions.active)
}

/** Returns the same metrics under their names from before 2023.2: in total, by query, and by component. */
export function* legacySubscriptionMetrics(queries: QueryRouter): Iterable<Measurement> {
  yield* counts('axon.GlobalSubscriptionMetricRegistry', queries.subscriptions, {})
  for (const { name: context, subscriptions } of queries.contexts()) {
    for (const [query, counted] of subscriptions.byQuery.entries()) {
      yield* counts('axon.QuerySubscriptionMetricRegistry', counted, { context, query })
    }
    for (const [component, counted] of subscriptions.byComponent.entries()) {
      yield* counts('axon.ApplicationSubscriptionMetricRegistry', counted, { context, component })
    }
  }
}

function* counts(
  prefix: string,
  { total, active, updates }: Readonly<SubscriptionCounts>,
  tags: Tags
): Iterable<Measurement> {
  yield counter(`${prefix}.total`, HELP.total, total, tags)
  yield counter(`${prefix}.updates`, HELP.updates, updates, tags)
  yield gauge(`${prefix}.active`, HELP.active, active, tags)
}
