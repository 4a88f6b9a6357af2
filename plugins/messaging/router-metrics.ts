import {
  counter,
  diagnostic,
  gauge,
  histogram,
  type Measurement,
  type MetricsSource,
  rateGauges,
  type Tags,
  timer
} from '../../src/kernel/index.js'
import type {
  CommandRouter,
  MessageRouter,
  MessageTimer,
  QueryRouter,
  SubscriptionCounts
} from '../../src/messaging/index.js'

/** The name fragments and help texts that differ between command and query metrics. */
const COMMAND_TERMS = {
  singular: 'command',
  plural: 'commands',
  title: 'Commands',
  legacyQueueMetric: 'axon.ApplicationCommandQueue.size',
  durationHelp: 'Command latency, from receipt to response'
}
type Terms = typeof COMMAND_TERMS
const QUERY_TERMS: Terms = {
  singular: 'query',
  plural: 'queries',
  title: 'Queries',
  legacyQueueMetric: 'axon.ApplicationQueryQueue.size',
  durationHelp: 'Query latency, from receipt to completion by one handler'
}

/** Returns the command metrics under the names that Axon Server has used since 2023.2. `withLegacyNames` adds the older names. */
export function commandMetrics(commands: CommandRouter, withLegacyNames: boolean): MetricsSource {
  return {
    *measurements() {
      yield* currentMetrics(commands, COMMAND_TERMS)
      for (const [context, latencies] of commands.stats.latencies)
        yield histogram('myelin.command.duration', COMMAND_TERMS.durationHelp, latencies, { context })
      if (withLegacyNames) yield* legacyMetrics(commands, COMMAND_TERMS)
    }
  }
}

/** Returns the metrics of queries and subscription queries. Their names follow the same scheme as in `commandMetrics`. */
export function queryMetrics(queries: QueryRouter, withLegacyNames: boolean): MetricsSource {
  return {
    *measurements() {
      yield* currentMetrics(queries, QUERY_TERMS)
      for (const [context, latencies] of queries.stats.latencies)
        yield histogram('myelin.query.duration', QUERY_TERMS.durationHelp, latencies, { context })
      yield* responseTimes(queries)
      yield* subscriptionMetrics(queries)
      yield counter(
        'myelin.queries.ejections',
        'Query handlers ejected because they failed while other instances succeeded',
        queries.ejections
      )
      if (!withLegacyNames) return
      yield* legacyMetrics(queries, QUERY_TERMS)
      yield* legacySubscriptionMetrics(queries)
    }
  }
}

function* currentMetrics(router: MessageRouter, terms: Terms): Iterable<Measurement> {
  const { stats } = router
  const { plural, singular, title } = terms
  for (const [context, rate] of stats.rates) {
    yield counter(`axon.${plural}.throughput.count`, `${title} received since startup`, rate.count, {
      context
    })
    yield* rateGauges(`axon.${plural}.throughput.rate`, title, rate, { context })
  }
  for (const timer of stats.timers.values())
    yield messageTimer(`axon.${plural}.duration`, terms.durationHelp, timer)
  let errors = stats.handlerErrors
  for (const count of stats.failures.values()) errors += count
  for (const { context, kind, name, reason, count } of stats.failuresByName.rows()) {
    const help = 'Commands, queries and subscription queries that the server has failed'
    yield counter('myelin.messages.failed', help, count, { context, kind, name, reason })
  }
  yield counter(
    `axon.${plural}.error.count`,
    `Error responses to ${plural}, from handlers or the server`,
    errors
  )
  yield gauge(`axon.${plural}.saturation.active.count`, `${title} in progress`, router.inProgress)
  yield* queueSizes(`axon.${plural}.saturation.queued.count`, router, terms)
  yield diagnostic(
    counter(
      `myelin.${plural}.handler.errors`,
      `Error responses from ${singular} handlers, except rejections`,
      stats.handlerErrors
    )
  )
}

function* legacyMetrics(router: MessageRouter, terms: Terms): Iterable<Measurement> {
  const { plural, singular, title } = terms
  for (const [context, rate] of router.stats.rates) {
    // Existing users read these counters and rates under both the singular and the plural name.
    for (const name of [`axon.${singular}`, `axon.${plural}`]) {
      yield counter(`${name}.count`, `${title} received since startup`, rate.count, { context })
      yield counter(`${name}.rate.count`, `${title} received since startup`, rate.count, { context })
      yield* rateGauges(`${name}.rate`, title, rate, { context })
    }
  }
  for (const timer of router.stats.timers.values())
    yield messageTimer(`axon.${plural}`, terms.durationHelp, timer)
  yield gauge(`axon.${plural}.active`, `${title} in progress`, router.inProgress)
  yield* queueSizes(terms.legacyQueueMetric, router, terms)
}

function* queueSizes(name: string, router: MessageRouter, { title }: Terms): Iterable<Measurement> {
  for (const { streamId, context, queue } of router.handlers()) {
    const tags = { destination: `${streamId}.${context}` }
    yield { ...gauge(name, `${title} queued for a handler`, queue.waiting, tags), context }
  }
}

/** Converts a timer to a measurement. In the `request` tag, dots are replaced with slashes. */
function messageTimer(name: string, description: string, durations: MessageTimer): Measurement {
  const { context, request, source, target } = durations
  const tags = { context, request: request.replaceAll('.', '/'), source, target }
  return timer(name, description, durations, tags)
}

/** Returns one timer per handler and query name, aggregated over all callers. */
function* responseTimes({ stats }: QueryRouter): Iterable<Measurement> {
  const groups = Map.groupBy(
    stats.timers.values(),
    ({ context, request, target }) => `${context}\n${request}\n${target}`
  )
  for (const timers of groups.values()) {
    const { context, request, target } = timers[0]!
    yield {
      name: 'local.query.responsetime',
      kind: 'timer',
      unit: 'seconds',
      description: QUERY_TERMS.durationHelp,
      tags: { context, request: request.replaceAll('.', '/'), target },
      value: timers.reduce((sum, { count }) => sum + count, 0),
      totalSeconds: timers.reduce((sum, { totalMs }) => sum + totalMs, 0) / 1000,
      maxSeconds: Math.max(...timers.map(({ durations }) => durations.maxMs)) / 1000,
      durations: timers.map(({ durations }) => durations)
    }
  }
}

const HELP = {
  total: 'Subscription queries since startup',
  updates: 'Updates forwarded to subscribers',
  active: 'Subscription queries in progress'
}

/** Returns the subscription query metrics, under the names introduced in Axon Server 2023.2. */
function* subscriptionMetrics({ subscriptions }: QueryRouter): Iterable<Measurement> {
  const prefix = 'axon.queries.subscriptionquery'
  yield counter(`${prefix}.throughput.total`, HELP.total, subscriptions.total)
  yield counter(`${prefix}.throughput.updates`, HELP.updates, subscriptions.updates)
  yield gauge(`${prefix}.saturation.active`, HELP.active, subscriptions.active)
}

/** Returns the same metrics under their names from before 2023.2: in total, by query, and by component. */
function* legacySubscriptionMetrics(queries: QueryRouter): Iterable<Measurement> {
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
