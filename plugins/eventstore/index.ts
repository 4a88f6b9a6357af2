import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import {
  assembleEventStore,
  EventSelector,
  type EventStore,
  type EventStoreOptions,
  EventStoreToken,
  ReplicaManager,
  ScheduleClock,
  Sequencer
} from '../../src/eventstore/index.js'
import {
  Admission,
  all,
  Clock,
  contribute,
  defaultNumber,
  definePlugin,
  Fatal,
  HealthCheck,
  Logger,
  lazy,
  MetricsSource,
  optional,
  provide,
  type Resolved,
  Settings
} from '../../src/kernel/index.js'
import { FileSystem, KeyValueStore, resolveJournalDirectory } from '../../src/storage/index.js'
import { InterceptionToken } from '../../src/wire/index.js'
import { DCB_BINDINGS, readDcbOptions } from './dcb/index.js'
import { eventService } from './event-service.js'
import { exportService } from './export-service.js'
import { eventStoreHealth } from './health.js'
import { importService } from './import-service.js'
import { contributeContextMetrics, contributeService, readAppendLimits } from './methods.js'
import { eventStoreMetrics } from './metrics.js'
import { createReadWorkers, readWorkerMeasurements } from './read-workers/index.js'
import { WorkerPool } from './read-workers/worker-pool.js'
import { receiptMetrics, receiptService } from './receipt-service.js'
import { schedulerService } from './schedules/scheduler-service.js'
import { schedulesService } from './schedules/schedules-service.js'
import { readStreamOptions, STREAM_BINDINGS } from './streams/index.js'
import { TRANSFORMATION_BINDINGS } from './transformations/index.js'

const PREFIX = 'axoniq.axonserver'
const READ_CACHE_SIZE = 'myelin.event.read-cache-size'
/** Resolved here, because this is the only module of the plugin whose path is the same in the bundle. */
const READ_WORKER = new URL('./read-workers/worker-main.js', import.meta.url)
const EVENT_STORE = {
  sequencer: Sequencer,
  store: KeyValueStore,
  fs: FileSystem,
  readWorkers: WorkerPool,
  // The plugins behind these three use the event store themselves.
  getManager: lazy(ReplicaManager),
  getInterception: lazy(InterceptionToken),
  selectors: lazy(all(EventSelector)),
  settings: Settings,
  scheduleClock: optional(ScheduleClock),
  clock: Clock,
  log: Logger,
  fatal: Fatal
}

/** Provides the event store's gRPC services, health check and metrics. The store itself is opened by the `cluster` plugin. */
export default definePlugin({
  name: 'eventstore',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(WorkerPool, { settings: Settings, admission: Admission, clock: Clock, log: Logger }, deps =>
      createReadWorkers(READ_WORKER, deps)
    ),
    contribute(MetricsSource, WorkerPool, pool => ({ measurements: () => readWorkerMeasurements(pool) })),
    provide(EventStoreToken, EVENT_STORE, createEventStore),
    contributeService(eventService),
    contributeService(importService),
    contributeService(exportService),
    contributeService(receiptService),
    contributeContextMetrics(receiptMetrics),
    contributeService(schedulerService),
    contributeService(schedulesService),
    ...DCB_BINDINGS,
    ...STREAM_BINDINGS,
    ...TRANSFORMATION_BINDINGS,
    contribute(HealthCheck, EventStoreToken, eventStoreHealth),
    contribute(
      MetricsSource,
      { eventStore: EventStoreToken, settings: Settings },
      ({ eventStore, settings }) =>
        eventStoreMetrics(eventStore, settings.boolean(`${PREFIX}.legacy-metrics-enabled`))
    )
  ],
  inject: WorkerPool,
  stop: workers => workers.close()
})

function createEventStore({
  selectors,
  scheduleClock,
  settings,
  log,
  fatal,
  ...ports
}: Resolved<typeof EVENT_STORE>): EventStore {
  return assembleEventStore(
    { ...optionsOf(settings), scheduleClock, streams: readStreamOptions(settings, selectors()[0]) },
    {
      ...ports,
      log: log.child({ logger: 'io.axoniq.axonserver.localstorage' }),
      randomId: randomUUID,
      onFatal: error =>
        fatal.end(
          'the state store has failed; exiting because the contents of the disk are uncertain. Check the disk, then restart the node',
          error
        )
    }
  )
}

function optionsOf(settings: Settings): EventStoreOptions {
  const journal = resolveJournalDirectory(settings)
  return {
    directory: settings.string(`${PREFIX}.event.storage`)!,
    suffix: settings.string(`${PREFIX}.event.events-suffix`)!,
    segmentBytesMax: settings.number(`${PREFIX}.event.segment-size`),
    tailBytesMax: settings.number('myelin.event.tail-cache-size'),
    readCacheBytesMax: settings.number(READ_CACHE_SIZE),
    readCacheInitialBytes: settings.isSet(READ_CACHE_SIZE) ? undefined : defaultNumber(READ_CACHE_SIZE),
    index: { filterBytesMax: settings.number('myelin.event.aggregate-filter-size') },
    unwrittenBytesMax: settings.number('myelin.event.unwritten-bytes-max'),
    limits: readAppendLimits(settings),
    tags: readDcbOptions(settings),
    tracker: {
      newPermitsTimeoutMs: settings.number(`${PREFIX}.new-permits-timeout`),
      blacklistedSendAfter: settings.number(`${PREFIX}.blacklisted-send-after`)
    },
    checkSnapshotSequence: settings.boolean(`${PREFIX}.check-sequence-nr-for-snapshots`),
    metricsWindowMs: settings.number(`${PREFIX}.metrics-interval`),
    checkpointIntervalMs: settings.number('myelin.checkpoint.interval'),
    replayBytesMax: settings.number('myelin.checkpoint.replay-bytes-max'),
    freeBytesMin: settings.number('myelin.storage.free-bytes-min'),
    otherDirectories: { state: settings.string(`${PREFIX}.controldb-path`)!, journal },
    usedPaths: [...settings.paths(), ...otherStorage(settings, journal)],
    takeOverUnknown: settings.boolean('myelin.event.take-over-unknown'),
    scrub: {
      intervalMs: settings.number('myelin.scrub.interval'),
      bytesPerSecondMax: settings.number('myelin.scrub.rate-max')
    },
    repairWaitMs: settings.number('myelin.event.secondary-timeout')
  }
}

/** Returns the paths of the state store and the journal. A context directory must not collide with either of them. */
function otherStorage(settings: Settings, journal: string): string[] {
  const state = join(settings.string(`${PREFIX}.controldb-path`)!, 'state')
  const inJournal = ['identity', 'lock', 'reserve'].map(name => join(journal, name))
  return [state, join(state, 'db'), journal, ...inJournal]
}
