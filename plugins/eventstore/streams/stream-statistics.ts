import {
  type ContextStore,
  type PersistentStreamSummary,
  streamFeature
} from '../../../src/eventstore/index.js'
import { counter, gauge, type Measurement, maxGauge } from '../../../src/kernel/index.js'

/** Yields the persistent stream metrics of a context. Only the leader reports them, so that each series appears once per cluster. */
export function* streamMetrics(store: ContextStore): Iterable<Measurement> {
  const tags = { context: store.name }
  const streams = store.feature(streamFeature)
  const { isLeader, counts } = streams.deliveries
  if (!isLeader) return
  for (const record of streams.records.values()) {
    const { id, errors, parked = [] } = record
    const { lag, lagMs, isPaused } = streams.monitor.progressOf(record)
    const clients = streams.deliveries.get(id)?.clients ?? 0
    const ofStream = { ...tags, stream: id }
    yield gauge('myelin.streams.clients', 'Clients connected to a persistent stream', clients, ofStream)
    yield gauge(
      'myelin.streams.segments.failing',
      'Segments of a persistent stream whose client reports an error',
      Object.values(errors).filter(Boolean).length,
      ofStream
    )
    yield maxGauge(
      'myelin.streams.lag',
      'Number of events by which the slowest segment of a persistent stream is behind',
      lag,
      ofStream
    )
    if (lagMs !== undefined)
      yield maxGauge(
        'myelin.streams.behind',
        'Age of the oldest event that a persistent stream has yet to handle',
        lagMs / 1000,
        ofStream,
        'seconds'
      )
    yield gauge('myelin.streams.paused', '1 if a stream or its plugin is paused', +isPaused, ofStream)
    yield gauge('myelin.streams.parked', 'Parked events of a persistent stream', parked.length, ofStream)
  }
  if (streams.records.size === 0) return
  yield counter(
    'myelin.streams.progress.failures',
    'Failed attempts to store progress',
    counts.failedWrites,
    tags
  )
}

/** Limits on the size of the statistics, which nodes exchange every second. */
const STREAMS_MAX = 500
const SEGMENTS_MAX = 2000
const CLIENTS_PER_STREAM_MAX = 10
const PARKED_PER_STREAM_MAX = 20
const PARKED_PER_CONTEXT_MAX = 100
const TEXT_LENGTH_MAX = 300

/** Summarizes the persistent streams of the contexts that this node leads. Lists at most 500 streams and 2,000 segments. */
export function streamStatistics(stores: readonly ContextStore[]): PersistentStreamSummary[] {
  const streams: PersistentStreamSummary[] = []
  let segmentBudget = SEGMENTS_MAX
  for (const store of stores) {
    const calls = store.feature(streamFeature)
    if (!calls.deliveries.isLeader) continue
    let parkedBudget = PARKED_PER_CONTEXT_MAX
    for (const {
      id,
      name,
      policy,
      parameters,
      filter,
      owner,
      clients,
      segments,
      progress,
      parked
    } of calls.statuses()) {
      if (streams.length === STREAMS_MAX) return streams
      segmentBudget -= segments.length
      const failed = parked.filter(hasFailed)
      const listed = [...failed, ...parked.filter(event => !hasFailed(event))]
        .slice(0, Math.min(PARKED_PER_STREAM_MAX, parkedBudget))
        .sort((one, other) => one.token - other.token)
      parkedBudget -= listed.length
      const delivery = calls.deliveries.get(id)
      streams.push({
        context: store.name,
        id,
        name,
        policy: truncate([policy, ...parameters].join(' ')),
        filter: truncate(filter),
        owner,
        clients,
        clientIds: delivery?.clientIds.slice(0, CLIENTS_PER_STREAM_MAX).map(truncate) ?? [],
        errorCount: delivery?.errorCount ?? 0,
        segmentCount: segments.length,
        ...progress,
        parkedCount: parked.length,
        retryCount: failed.filter(({ retryAtMs }) => retryAtMs !== undefined).length,
        waitingCount: parked.length - failed.length,
        parked: listed,
        isInError: segments.some(({ error }) => error !== ''),
        segments:
          segmentBudget < 0
            ? []
            : segments.map(row => ({ ...row, clientId: truncate(row.clientId), error: truncate(row.error) }))
      })
    }
  }
  return streams
}

function hasFailed({ behind, isRunning, attempts }: PersistentStreamSummary['parked'][number]): boolean {
  return behind === undefined && !(isRunning && attempts === 0)
}

function truncate(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text
}
