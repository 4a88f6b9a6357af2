import {
  type ContextStore,
  type EventStore,
  type PersistentStreamSummary,
  streamFeature
} from '../../../src/eventstore/index.js'
import {
  counter,
  gauge,
  type HealthCheck,
  healthOf,
  type Measurement,
  maxGauge,
  type Problem
} from '../../../src/kernel/index.js'

/** Yields the persistent stream metrics of a context. Only the leader reports them, so that each series appears once per cluster. */
export function* streamMetrics(store: ContextStore): Iterable<Measurement> {
  const tags = { context: store.name }
  const streams = store.feature(streamFeature)
  const { isLeader, counts } = streams.deliveries
  if (!isLeader) return
  let defined = 0
  for (const { id, clients, failingSegments, lag } of streams.totals()) {
    defined++
    const ofStream = { ...tags, stream: id }
    yield gauge('myelin.streams.clients', 'Clients connected to a persistent stream', clients, ofStream)
    yield gauge(
      'myelin.streams.segments.failing',
      'Segments of a persistent stream whose client reports an error',
      failingSegments,
      ofStream
    )
    yield maxGauge(
      'myelin.streams.lag',
      'Number of events by which the slowest segment of a persistent stream is behind',
      lag,
      ofStream
    )
  }
  if (defined === 0) return
  yield gauge('myelin.streams.defined', 'Persistent streams', defined, tags)
  yield counter('myelin.streams.events', 'Events sent on persistent streams', counts.events, tags)
  yield counter('myelin.streams.segments.opened', 'Segment leases granted to clients', counts.opened, tags)
  yield counter(
    'myelin.streams.segments.overdue',
    'Segment leases that a client did not release in time',
    counts.overdue,
    tags
  )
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
const TEXT_LENGTH_MAX = 300

/** Summarizes the persistent streams of the contexts that this node leads. Lists at most 500 streams and 2,000 segments. */
export function streamStatistics(stores: readonly ContextStore[]): PersistentStreamSummary[] {
  const streams: PersistentStreamSummary[] = []
  let segmentBudget = SEGMENTS_MAX
  for (const store of stores) {
    const calls = store.feature(streamFeature)
    if (!calls.deliveries.isLeader) continue
    for (const { id, name, policy, parameters, filter, clients, segments } of calls.statuses()) {
      if (streams.length === STREAMS_MAX) return streams
      segmentBudget -= segments.length
      streams.push({
        context: store.name,
        id,
        name,
        policy: truncate([policy, ...parameters].join(' ')),
        filter: truncate(filter),
        clients,
        segmentCount: segments.length,
        lag: Math.max(...segments.map(({ lag }) => lag)),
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

function truncate(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text
}

/** Creates the `persistentStreams` component of /actuator/health, which is WARN while a stream of a local replica is in error. */
export function streamHealth(eventStore: EventStore): HealthCheck {
  return {
    name: 'persistentStreams',
    check: () => {
      const problems = eventStore.stores().flatMap(store =>
        store
          .feature(streamFeature)
          .failing()
          .map(
            ({ id, segment, error }): Problem => ({
              kind: 'streamFailing',
              severity: 'degraded',
              context: store.name,
              isClusterWide: true,
              title: `A persistent stream of ${store.name} is in error: ${id}`,
              meaning: `Its projections may be out of date. The client of segment ${segment} reports: ${error}`,
              remedy:
                'Fix the cause in the application, or skip events by resetting the stream (see docs/how-to/use-persistent-streams.md)'
            })
          )
      )
      return healthOf(problems, { inError: problems.length })
    }
  }
}
