import {
  counter,
  type DurationWindow,
  gauge,
  type Measurement,
  type MetricsSource,
  rates,
  timer
} from '../../src/kernel/index.js'
import type { CommandRouter, MessageRouter, MessageTimer, QueryRouter } from '../../src/messaging/index.js'
import { legacySubscriptionMetrics, subscriptionMetrics } from './query-subscription-metrics.js'

/** The words and help texts in which command metrics and query metrics differ. */
const COMMAND_TERMS = {
  singular: 'command',
  plural: 'commands',
  title: 'Commands',
  legacyQueueMetric: 'axon.ApplicationCommandQueue.size',
  durationHelp: 'Command latency, from receipt to response',
  heldHelp: 'Size of the commands in progress'
}
type Terms = typeof COMMAND_TERMS
const QUERY_TERMS: Terms = {
  singular: 'query',
  plural: 'queries',
  title: 'Queries',
  legacyQueueMetric: 'axon.ApplicationQueryQueue.size',
  durationHelp: 'Query latency, from receipt to completion by one handler',
  heldHelp: 'Size of the queries and subscription queries in progress'
}

/** Returns the command metrics, under the names that Axon Server uses since 2023.2 and optionally under its legacy names too. */
export function commandMetrics(commands: CommandRouter, withLegacyNames: boolean): MetricsSource {
  return {
    *measurements() {
      yield* currentMetrics(commands, COMMAND_TERMS)
      yield counter(
        'myelin.commands.rerouted',
        'Commands rerouted to another handler',
        commands.stats.rerouted
      )
      if (withLegacyNames) yield* legacyMetrics(commands, COMMAND_TERMS)
    }
  }
}

/** Returns the metrics of queries and subscription queries, named as for `commandMetrics`. */
export function queryMetrics(queries: QueryRouter, withLegacyNames: boolean): MetricsSource {
  return {
    *measurements() {
      yield* currentMetrics(queries, QUERY_TERMS)
      yield* responseTimes(queries)
      yield* subscriptionMetrics(queries)
      let dropped = 0
      for (const handler of queries.handlers()) dropped += handler.droppedCancellations
      yield gauge(
        'myelin.queries.cancellations.dropped',
        'Query cancellations dropped because the queue of a connected handler was full',
        dropped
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
    yield* rates(`axon.${plural}.throughput.rate`, title, rate, { context })
  }
  for (const timer of stats.timers.values())
    yield messageTimer(`axon.${plural}.duration`, terms.durationHelp, timer)
  let errors = stats.handlerErrors
  for (const [code, count] of stats.failures) {
    errors += count
    yield counter(
      `myelin.${plural}.failures`,
      `${title} failed by the server rather than by a handler`,
      count,
      { code }
    )
  }
  yield counter(
    `axon.${plural}.error.count`,
    `Error responses to ${plural}, from handlers or the server`,
    errors
  )
  yield gauge(`axon.${plural}.saturation.active.count`, `${title} in progress`, router.inProgress)
  yield* queueSizes(`axon.${plural}.saturation.queued.count`, router, terms)
  yield counter(
    `myelin.${plural}.handler.errors`,
    `Error responses from ${singular} handlers`,
    stats.handlerErrors
  )
  yield counter(
    `myelin.${plural}.late.responses`,
    `Responses to ${plural} that were no longer in progress`,
    stats.lateResponses
  )
  yield counter(
    `myelin.${plural}.timers.evicted`,
    'Latency timers evicted because their table was full',
    stats.timers.evicted
  )
  yield gauge(`myelin.${plural}.held`, terms.heldHelp, router.heldBytes, {}, 'bytes')
}

function* legacyMetrics(router: MessageRouter, terms: Terms): Iterable<Measurement> {
  const { plural, singular, title } = terms
  for (const [context, rate] of router.stats.rates) {
    // Counters and rates are in use under both the singular and the plural name.
    for (const name of [`axon.${singular}`, `axon.${plural}`]) {
      yield counter(`${name}.count`, `${title} received since startup`, rate.count, { context })
      yield counter(`${name}.rate.count`, `${title} received since startup`, rate.count, { context })
      yield* rates(`${name}.rate`, title, rate, { context })
    }
  }
  for (const timer of router.stats.timers.values())
    yield messageTimer(`axon.${plural}`, terms.durationHelp, timer)
  yield gauge(`axon.${plural}.active`, `${title} in progress`, router.inProgress)
  yield* queueSizes(terms.legacyQueueMetric, router, terms)
}

function* queueSizes(name: string, router: MessageRouter, { title }: Terms): Iterable<Measurement> {
  for (const { streamId, context, queue } of router.handlers()) {
    yield gauge(name, `${title} queued for a handler`, queue.waiting, {
      destination: `${streamId}.${context}`
    })
  }
}

/** Converts a timer to a measurement. In the `request` tag, dots are replaced with slashes. */
function messageTimer(name: string, description: string, durations: MessageTimer): Measurement {
  const { context, request, source, target } = durations
  return timer(name, description, durations, {
    context,
    request: request.replaceAll('.', '/'),
    source,
    target
  })
}

/** Returns one timer per handler and query name, aggregated over all callers. */
function* responseTimes({ stats }: QueryRouter): Iterable<Measurement> {
  const byHandler = new Map<string, { context: string; request: string; target: string; timer: Totals }>()
  for (const { context, request, target, count, totalMs, durations } of stats.timers.values()) {
    const key = `${context}\n${request}\n${target}`
    const handler = byHandler.get(key) ?? {
      context,
      request,
      target,
      timer: { count: 0, totalMs: 0, durations: [] }
    }
    byHandler.set(key, handler)
    handler.timer.count += count
    handler.timer.totalMs += totalMs
    handler.timer.durations.push(durations)
  }
  for (const { context, request, target, timer } of byHandler.values()) {
    yield {
      name: 'local.query.responsetime',
      kind: 'timer',
      unit: 'seconds',
      description: QUERY_TERMS.durationHelp,
      tags: { context, request: request.replaceAll('.', '/'), target },
      value: timer.count,
      totalSeconds: timer.totalMs / 1000,
      maxSeconds: Math.max(...timer.durations.map(({ maxMs }) => maxMs)) / 1000,
      durations: timer.durations
    }
  }
}

interface Totals {
  count: number
  totalMs: number
  readonly durations: DurationWindow[]
}
