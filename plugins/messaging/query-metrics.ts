import {
  counter,
  type DurationWindow,
  gauge,
  type Measurement,
  type MetricsSource,
  rates
} from '../../src/kernel/index.js'
import type { Queries } from '../../src/messaging/index.js'
import { messageTimer } from './measurements.js'
import { oldSubscriptionMetrics, subscriptionMetrics } from './query-subscription-metrics.js'

/** Metrics of queries, under their names since 2023.2 and, if configured, under the older ones too. */
export function queryMetrics(queries: Queries, withOldNames: boolean): MetricsSource {
  return {
    *measurements() {
      yield* newNames(queries)
      yield* subscriptionMetrics(queries)
      yield* ownNames(queries)
      yield gauge(
        'myelin.queries.held',
        'Bytes of queries and subscription queries in progress',
        queries.heldBytes,
        {},
        'bytes'
      )
      if (!withOldNames) return
      yield* oldNames(queries)
      yield* oldSubscriptionMetrics(queries)
    }
  }
}

function* newNames(queries: Queries): Iterable<Measurement> {
  const { stats } = queries
  for (const [context, rate] of stats.rates) {
    yield counter('axon.queries.throughput.count', 'Queries since start', rate.count, { context })
    yield* rates('axon.queries.throughput.rate', 'Queries', rate, { context })
  }
  for (const timer of stats.timers.values()) {
    yield messageTimer('axon.queries.duration', 'Queries, from receipt to completion by one handler', timer)
  }
  yield counter('axon.queries.error.count', 'Queries answered with an error', errors(queries))
  yield gauge('axon.queries.saturation.active.count', 'Queries in progress', queries.active)
  for (const { destination, waiting } of queues(queries)) {
    yield gauge('axon.queries.saturation.queued.count', 'Queries that wait for a handler', waiting, {
      destination
    })
  }
  yield* responseTimes(queries)
}

/** One timer per handler, for the queries of all callers together. */
function* responseTimes({ stats }: Queries): Iterable<Measurement> {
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
      description: 'Queries, from receipt to completion by one handler',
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

function* ownNames(queries: Queries): Iterable<Measurement> {
  const { stats } = queries
  for (const [code, count] of stats.failures) {
    yield counter('myelin.queries.failures', 'Queries that the server answered with an error', count, {
      code
    })
  }
  yield counter(
    'myelin.queries.handler.errors',
    'Responses of handlers that were errors',
    stats.handlerErrors
  )
  yield counter(
    'myelin.queries.late.responses',
    'Responses to queries that were no longer awaited',
    stats.lateResponses
  )
  yield counter(
    'myelin.queries.timers.evicted',
    'Timers removed because their table was full',
    stats.timers.evicted
  )
  let droppedCancellations = 0
  for (const handler of queries.handlers()) droppedCancellations += handler.droppedCancellations
  yield gauge(
    'myelin.queries.cancellations.dropped',
    'Cancellations that connected handlers did not get, because their queues were full',
    droppedCancellations
  )
}

/** Both the singular and the plural are in use for counters and rates. */
function* oldNames(queries: Queries): Iterable<Measurement> {
  const { stats } = queries
  for (const [context, rate] of stats.rates) {
    for (const name of ['axon.query', 'axon.queries']) {
      yield counter(`${name}.count`, 'Queries since start', rate.count, { context })
      yield counter(`${name}.rate.count`, 'Queries since start', rate.count, { context })
      yield* rates(`${name}.rate`, 'Queries', rate, { context })
    }
  }
  for (const timer of stats.timers.values()) yield messageTimer('axon.queries', 'Queries handled', timer)
  yield gauge('axon.queries.active', 'Queries in progress', queries.active)
  for (const { destination, waiting } of queues(queries)) {
    yield gauge('axon.ApplicationQueryQueue.size', 'Queries that wait for a handler', waiting, {
      destination
    })
  }
}

function errors({ stats }: Queries): number {
  let count = stats.handlerErrors
  for (const failures of stats.failures.values()) count += failures
  return count
}

function* queues(queries: Queries): Iterable<{ destination: string; waiting: number }> {
  for (const { streamId, context, queue } of queries.handlers()) {
    yield { destination: `${streamId}.${context}`, waiting: queue.waiting }
  }
}
