import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import {
  type AppendLimits,
  assembleEventStore,
  type EventStoreOptions,
  EventStoreToken,
  Sequencer,
  StreamStatistics,
  TransformationStatistics
} from '../../src/eventstore/index.js'
import {
  Clock,
  definePlugin,
  Fatal,
  HealthCheck,
  Logger,
  MetricsSource,
  type Services,
  type Settings
} from '../../src/kernel/index.js'
import { FileSystem, KeyValueStore, resolveJournalDirectory } from '../../src/storage/index.js'
import { GrpcService, messageBytesMax, RestRouteFactory } from '../../src/wire/grpc/index.js'
import { createInterceptorChains, InterceptorRejections } from '../../src/wire/index.js'
import { readDcbOptions, registerDcb } from './dcb/index.js'
import { eventService } from './event-service.js'
import { eventStoreHealth } from './health.js'
import { eventStoreMetrics } from './metrics.js'
import { schedulerService } from './scheduler-service.js'
import type { FeatureSetup } from './service-options.js'
import { readStreamOptions, registerStreams } from './streams/index.js'
import { registerTransformations } from './transformations/index.js'

const PREFIX = 'axoniq.axonserver'

/** Provides the event store's gRPC services, health check and metrics. The store itself is opened by the `cluster` plugin. */
export default definePlugin({
  name: 'eventstore',
  version: '1.0.0',
  kernel: '*',
  provides: [EventStoreToken, StreamStatistics, TransformationStatistics],
  requires: [Sequencer, KeyValueStore, FileSystem, Clock, Logger, Fatal],
  extends: [GrpcService, RestRouteFactory, HealthCheck, MetricsSource],
  register: ({ services, settings }) => {
    const rejections = new InterceptorRejections()
    services.add(MetricsSource, () => rejections)
    services.bind(EventStoreToken, bound =>
      assembleEventStore(
        { ...optionsOf(settings), streams: readStreamOptions(settings, bound) },
        portsOf(bound)
      )
    )
    const setup: FeatureSetup = {
      services,
      settings,
      serviceOptions: bound => ({
        clock: bound.get(Clock),
        stallTimeoutMs: settings.number(`${PREFIX}.event.aggregate.timeout`),
        limits: limitsOf(settings),
        interception: createInterceptorChains(bound, settings, rejections),
        messageBytesMax: messageBytesMax(settings)
      }),
      addContextMetrics: metrics =>
        services.add(MetricsSource, bound => ({
          *measurements() {
            for (const store of bound.get(EventStoreToken).stores()) yield* metrics(store)
          }
        }))
    }
    for (const service of [eventService, schedulerService])
      services.add(GrpcService, bound => service(bound.get(EventStoreToken), setup.serviceOptions(bound)))
    for (const register of [registerDcb, registerStreams, registerTransformations]) register(setup)
    services.add(HealthCheck, bound => eventStoreHealth(bound.get(EventStoreToken)))
    const withLegacyNames = settings.boolean(`${PREFIX}.legacy-metrics-enabled`)
    services.add(MetricsSource, bound => eventStoreMetrics(bound.get(EventStoreToken), withLegacyNames))
  }
})

function optionsOf(settings: Settings): EventStoreOptions {
  const journal = resolveJournalDirectory(settings)
  return {
    directory: settings.string(`${PREFIX}.event.storage`)!,
    suffix: settings.string(`${PREFIX}.event.events-suffix`)!,
    segmentBytesMax: settings.number(`${PREFIX}.event.segment-size`),
    tailBytesMax: settings.number('myelin.event.tail-cache-size'),
    readCacheBytesMax: settings.number('myelin.event.read-cache-size'),
    index: {
      cacheBytesMax: settings.number('myelin.event.index-cache-size'),
      filterBytesMax: settings.number('myelin.event.aggregate-filter-size')
    },
    unwrittenBytesMax: settings.number('myelin.event.unwritten-bytes-max'),
    limits: limitsOf(settings),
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

function limitsOf(settings: Settings): AppendLimits {
  return {
    eventsMax: settings.number(`${PREFIX}.max-events-per-transaction`),
    transactionBytesMax: settings.number('myelin.event.max-transaction-size')
  }
}

/** Returns the paths of the state store and the journal. A context directory must not collide with either of them. */
function otherStorage(settings: Settings, journal: string): string[] {
  const state = join(settings.string(`${PREFIX}.controldb-path`)!, 'state')
  const inJournal = ['identity', 'lock', 'reserve'].map(name => join(journal, name))
  return [state, join(state, 'db'), journal, ...inJournal]
}

function portsOf(services: Services) {
  const log = services.get(Logger).child({ logger: 'io.axoniq.axonserver.localstorage' })
  return {
    fs: services.get(FileSystem),
    store: services.get(KeyValueStore),
    sequencer: services.get(Sequencer),
    clock: services.get(Clock),
    log,
    randomId: randomUUID,
    onFatal: (error: unknown): never =>
      services
        .get(Fatal)
        .end(
          'the state store has failed; exiting because the contents of the disk are uncertain. Check the disk, then restart the node',
          error
        )
  }
}
