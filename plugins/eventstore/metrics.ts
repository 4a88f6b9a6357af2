import {
  type ContextStore,
  type EventStore,
  type OperationStats,
  scheduleFeature,
  snapshotFeature
} from '../../src/eventstore/index.js'
import {
  counter,
  gauge,
  type Measurement,
  type MetricsSource,
  rates,
  type Tags,
  timer
} from '../../src/kernel/index.js'
import type { MemoryQuota } from '../../src/wire/grpc/index.js'

/** Metrics of each context, and of the components that all contexts share. */
export function eventStoreMetrics(
  eventStore: EventStore,
  budget: MemoryQuota,
  withOldNames: boolean
): MetricsSource {
  return {
    *measurements() {
      for (const store of eventStore.stores()) {
        const tags = { context: store.name }
        yield* operations(store, tags)
        if (withOldNames) yield* oldNames(store, tags)
        yield* storage(store, tags)
      }
      yield gauge('myelin.event.receiving', 'Transactions being received', budget.usedBytes, {}, 'bytes')
      yield* indexes(eventStore)
      yield* storageFailures(eventStore)
      const { stats } = eventStore.checkpointer
      yield counter('myelin.checkpoint.count', 'Checkpoints written', stats.checkpoints)
      yield counter('myelin.checkpoint.failures', 'Checkpoints postponed', stats.failures)
      yield gauge('myelin.checkpoint.duration', 'Milliseconds of the last checkpoint', stats.lastDurationMs)
    }
  }
}

function* storageFailures(eventStore: EventStore): Iterable<Measurement> {
  const { unavailable } = eventStore
  const what = '1 while an I/O error keeps the replica stopped'
  for (const { name: context } of eventStore.stores())
    yield gauge('myelin.event.storage.failed', what, 0, { context })
  for (const context of unavailable.list('failed').keys())
    yield gauge('myelin.event.storage.failed', what, 1, { context })
  yield counter(
    'myelin.event.storage.failures',
    'Times that an I/O error has stopped a replica',
    unavailable.failureCount
  )
}

/** Metrics of client requests, under their names since 2023.2. */
function* operations({ stats }: ContextStore, tags: Tags): Iterable<Measurement> {
  yield* operation('axon.events.append', 'Appending events', stats.appends, tags)
  yield* operation(
    'axon.events.read.aggregate',
    'Reading the events of an aggregate',
    stats.aggregateReads,
    tags
  )
  yield* operation('axon.snapshots.append', 'Appending snapshots', stats.snapshotAppends, tags)
  yield* operation('axon.snapshots.read', 'Reading the snapshots of an aggregate', stats.snapshotReads, tags)
  const what = 'Looking up the highest sequence number of an aggregate'
  yield timer('local.lastsequence.readtime', what, stats.sequenceReads, { ...tags, type: 'EVENT' })
}

function* operation(
  prefix: string,
  what: string,
  { rate, timer: durations, errors, active }: OperationStats,
  tags: Tags
): Iterable<Measurement> {
  yield counter(`${prefix}.throughput.count`, `${what}: number since start`, rate.count, tags)
  yield* rates(`${prefix}.throughput.rate`, `${what}: number`, rate, tags)
  yield timer(`${prefix}.duration`, `${what}: how long it takes`, durations, tags)
  yield counter(`${prefix}.error.count`, `${what}: failures`, errors, tags)
  yield gauge(`${prefix}.saturation.active.count`, `${what}: under way`, active, tags)
}

function* oldNames({ stats }: ContextStore, tags: Tags): Iterable<Measurement> {
  const kinds = [
    ['axon.event', 'Events', stats.appends.rate],
    ['axon.snapshot', 'Snapshots', stats.snapshotAppends.rate]
  ] as const
  for (const [name, what, rate] of kinds) {
    yield counter(`${name}.count`, `${what} appended since start`, rate.count, tags)
    yield counter(`${name}.rate.count`, `${what} appended since start`, rate.count, tags)
    yield* rates(`${name}.rate`, `${what} appended`, rate, tags)
  }
}

function* indexes({ indexMemory: { cache, known, stats } }: EventStore): Iterable<Measurement> {
  const prefix = 'myelin.event.index'
  yield gauge(`${prefix}.cache`, 'Cached positions of events', cache.calculatedSize, {}, 'bytes')
  yield counter(`${prefix}.cache.hits`, 'Aggregate reads with cached positions', stats.cacheHits)
  yield counter(`${prefix}.cache.misses`, 'Aggregate reads that asked the state store', stats.cacheMisses)
  yield gauge(`${prefix}.known`, 'Cached sequence numbers and snapshot marks of aggregates', known.used)
  yield gauge(`${prefix}.filter`, 'Filters of aggregates', stats.filterBytes, {}, 'bytes')
  yield gauge(`${prefix}.filter.ready`, 'Contexts whose filter is complete', stats.filtersReady)
  yield counter(`${prefix}.absent`, 'Searches for aggregates that do not exist', stats.searchesInVain)
}

function* storage(store: ContextStore, tags: Tags): Iterable<Measurement> {
  const { segments, overlay } = store.state
  const { stats } = segments
  yield gauge('axon.event.lastToken', 'Token of the last event', store.lastToken(), tags)
  yield gauge(
    'axon.snapshot.lastToken',
    'Token of the last snapshot',
    store.feature(snapshotFeature).count - 1,
    tags
  )
  yield gauge('myelin.event.trackers', 'Open event streams', store.trackers.size, tags)
  yield gauge('myelin.event.schedule.waiting', 'Scheduled events', store.feature(scheduleFeature).count, tags)
  yield gauge('myelin.event.segments', 'Segment files', stats.segments, tags)
  yield gauge('myelin.event.bytes', 'Bytes in segment files', stats.bytes, tags, 'bytes')
  const unwritten = 'Applied bytes not yet in the segment file'
  yield gauge('myelin.event.unwritten', unwritten, stats.unwrittenBytes, tags, 'bytes')
  yield gauge('myelin.event.tail', 'Newest events in memory', stats.tailBytes, tags, 'bytes')
  yield gauge('myelin.state.overlay', 'State changed since the last checkpoint', overlay.bytes, tags, 'bytes')
}
