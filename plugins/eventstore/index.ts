import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import {
  type AppendLimits,
  assembleEventStore,
  EventSelector,
  type EventStoreOptions,
  EventStoreToken,
  Sequencer,
  type StreamOptions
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
import { FileSystem, journalDirectory, KeyValueStore } from '../../src/storage/index.js'
import { GrpcService, MemoryQuota, messageBytesMax } from '../../src/wire/grpc/index.js'
import { createInterception } from '../../src/wire/index.js'
import { dcbService } from './dcb/dcb-service.js'
import { eventService } from './event-service.js'
import { eventStoreHealth } from './health.js'
import { eventStoreMetrics } from './metrics.js'
import { ReadLimits } from './read-limits.js'
import { schedulerService } from './scheduler-service.js'
import { streamService } from './streams/stream-service.js'
import { transformationService } from './transformations/transformation-service.js'

const PREFIX = 'axoniq.axonserver'
const RECEIVE_BYTES_MAX = 256 * 1024 * 1024
/** Without this pause, a busy persistent stream would sync the journal for nearly every acknowledgement. */
const PROGRESS_PAUSE_MS = 10

/**
 * The gRPC services, health and metrics of event store and scheduler. The plugin `cluster` opens the event store, because it knows the
 * contexts.
 */
export default definePlugin({
  name: 'eventstore',
  version: '1.0.0',
  kernel: '*',
  provides: [EventStoreToken],
  requires: [Sequencer, KeyValueStore, FileSystem, Clock, Logger, Fatal],
  extends: [GrpcService, HealthCheck, MetricsSource],
  register: ({ services, settings }) => {
    const budget = new MemoryQuota(RECEIVE_BYTES_MAX)
    const readLimits = new ReadLimits()
    services.bind(EventStoreToken, bound =>
      assembleEventStore(
        { ...optionsOf(settings), streams: streamOptionsOf(settings, bound) },
        portsOf(bound)
      )
    )
    for (const service of [eventService, dcbService])
      services.add(GrpcService, bound =>
        service(bound.get(EventStoreToken), {
          clock: bound.get(Clock),
          stallTimeoutMs: settings.number(`${PREFIX}.event.aggregate.timeout`),
          budget,
          readLimits,
          limits: limitsOf(settings),
          interception: createInterception(bound, settings),
          messageBytesMax: messageBytesMax(settings)
        })
      )
    services.add(GrpcService, bound =>
      schedulerService(bound.get(EventStoreToken), {
        interception: createInterception(bound, settings),
        messageBytesMax: messageBytesMax(settings)
      })
    )
    services.add(GrpcService, bound =>
      streamService(bound.get(EventStoreToken), { clock: bound.get(Clock), readLimits })
    )
    services.add(GrpcService, bound =>
      transformationService(bound.get(EventStoreToken), {
        isEnabled: settings.boolean(`${PREFIX}.event-transformation.enabled`),
        interception: createInterception(bound, settings),
        messageBytesMax: messageBytesMax(settings)
      })
    )
    services.add(HealthCheck, bound => eventStoreHealth(bound.get(EventStoreToken)))
    services.add(MetricsSource, () => readLimits)
    services.add(MetricsSource, bound =>
      eventStoreMetrics(
        bound.get(EventStoreToken),
        budget,
        settings.boolean(`${PREFIX}.legacy-metrics-enabled`)
      )
    )
  }
})

function optionsOf(settings: Settings): EventStoreOptions {
  const journal = journalDirectory(settings)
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
    tags: {
      eventTagsMax: settings.number('myelin.dcb.max-tags-per-event'),
      transactionTagsMax: settings.number('myelin.dcb.max-tags-per-transaction'),
      tagBytesMax: settings.number('myelin.dcb.max-tag-size'),
      criteriaTermsMax: settings.number('myelin.dcb.max-criteria-terms')
    },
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

function streamOptionsOf(settings: Settings, services: Services): StreamOptions {
  const isBuffered = settings.boolean(`${PREFIX}.streams.buffer-progress`)
  return {
    streamsMax: settings.number('myelin.streams.streams-max'),
    segmentsMax: settings.number('myelin.streams.segments-max'),
    clientsMax: settings.number('myelin.streams.clients-max'),
    closeMs: settings.number(`${PREFIX}.streams.segment-close-seconds`),
    lostClientMs: settings.number('myelin.streams.lost-client-wait'),
    bufferMs: isBuffered ? settings.number(`${PREFIX}.streams.buffer-time-millis`) : PROGRESS_PAUSE_MS,
    selector: services.all(EventSelector)[0]
  }
}

function limitsOf(settings: Settings): AppendLimits {
  return {
    eventsMax: settings.number(`${PREFIX}.max-events-per-transaction`),
    transactionBytesMax: settings.number('myelin.event.max-transaction-size')
  }
}

/** Paths of state store and journal that could also be the directory of a context, when they share a directory with the events. */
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
          'the state store has failed: the process ends, because it is uncertain what the disk has stored. Check the disk, then start the node again',
          error
        )
  }
}
