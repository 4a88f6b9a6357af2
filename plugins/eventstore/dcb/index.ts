import {
  type ContextStore,
  type DcbOptions,
  dcbFeature,
  type EventStore
} from '../../../src/eventstore/index.js'
import {
  contribute,
  counter,
  diagnostic,
  gauge,
  type Measurement,
  MetricsSource,
  provide,
  type Settings
} from '../../../src/kernel/index.js'
import { GrpcService } from '../../../src/wire/grpc/index.js'
import {
  contributeContextMetrics,
  contributeService,
  type EventServiceOptions,
  SERVICE_DEPS,
  serviceOptionsOf
} from '../methods.js'
import { dcbEventMethods } from './dcb-event-service.js'
import { dcbSnapshotMethods } from './dcb-snapshot-service.js'
import { StateCache } from './state-cache.js'
import { stateService } from './state-service.js'

/** The gRPC services and metrics for DCB contexts. */
export const DCB_BINDINGS = [
  contributeService(dcbService),
  provide(
    StateCache,
    SERVICE_DEPS,
    deps => new StateCache(deps.settings.number('myelin.dcb.state-cache-size'), deps)
  ),
  contribute(GrpcService, { ...SERVICE_DEPS, cache: StateCache }, deps =>
    stateService(deps.eventStore, serviceOptionsOf(deps), deps.cache)
  ),
  contribute(MetricsSource, StateCache, cache => ({
    measurements: () => [
      gauge('myelin.dcb.state.cache', 'Memory used by the snapshots of states', cache.bytes, {}, 'bytes')
    ]
  })),
  contributeContextMetrics(store => (store.options.dcb ? dcbMetrics(store) : []))
]

export function readDcbOptions(settings: Settings): DcbOptions {
  return {
    eventTagsMax: settings.number('myelin.dcb.max-tags-per-event'),
    transactionTagsMax: settings.number('myelin.dcb.max-tags-per-transaction'),
    tagBytesMax: settings.number('myelin.dcb.max-tag-size'),
    criteriaTermsMax: settings.number('myelin.dcb.max-criteria-terms')
  }
}

/** Creates the services of dcb.proto, except the scheduler (see `scheduler-service.ts`). */
export function dcbService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  return {
    methods: [...dcbEventMethods(eventStore, options), ...dcbSnapshotMethods(eventStore, options)],
    drain: () => eventStore.endStreams()
  }
}

/** Yields the metrics that are specific to DCB contexts. */
function* dcbMetrics(store: ContextStore): Iterable<Measurement> {
  const tags = { context: store.name }
  const { appends, indexStats } = store.feature(dcbFeature)
  const { conflicts, slowChecks } = appends
  const { tables, unindexedEvents } = indexStats
  yield counter(
    'myelin.dcb.conflicts',
    'Appends rejected because their condition was not met',
    conflicts.count,
    tags
  )
  yield counter(
    'myelin.dcb.checks.long',
    'Condition checks that took a second or more',
    slowChecks.count,
    tags
  )
  yield diagnostic(gauge('myelin.dcb.index.tables', 'SSTables in the tag index', tables, tags))
  yield gauge('myelin.dcb.index.behind', 'Events not yet in the tag index', unindexedEvents, tags)
}
