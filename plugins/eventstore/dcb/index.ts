import {
  type ContextStore,
  type DcbOptions,
  dcbFeature,
  type EventStore,
  EventStoreToken
} from '../../../src/eventstore/index.js'
import { counter, gauge, type Measurement, type Settings, type Tags } from '../../../src/kernel/index.js'
import { GrpcService } from '../../../src/wire/grpc/index.js'
import type { EventServiceOptions, FeatureSetup } from '../service-options.js'
import { dcbEventMethods } from './dcb-event-service.js'
import { dcbSnapshotMethods } from './dcb-snapshot-service.js'

/** Registers the gRPC services and the metrics of DCB contexts. */
export function registerDcb({ services, serviceOptions, addContextMetrics }: FeatureSetup): void {
  services.add(GrpcService, bound => dcbService(bound.get(EventStoreToken), serviceOptions(bound)))
  addContextMetrics((store, tags) => (store.options.dcb ? dcbMetrics(store, tags) : []))
}

export function readDcbOptions(settings: Settings): DcbOptions {
  return {
    eventTagsMax: settings.number('myelin.dcb.max-tags-per-event'),
    transactionTagsMax: settings.number('myelin.dcb.max-tags-per-transaction'),
    tagBytesMax: settings.number('myelin.dcb.max-tag-size'),
    criteriaTermsMax: settings.number('myelin.dcb.max-criteria-terms')
  }
}

/** The services of dcb.proto, except its scheduler (`scheduler-service.ts`). */
export function dcbService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  return {
    methods: [...dcbEventMethods(eventStore, options), ...dcbSnapshotMethods(eventStore, options)],
    drain: () => eventStore.endStreams()
  }
}

/** The metrics that only a DCB context has. */
function* dcbMetrics(store: ContextStore, tags: Tags): Iterable<Measurement> {
  const { appends, reads, indexStats, tagChangeCount } = store.feature(dcbFeature)
  const turns = store.searchTurns
  const { conflicts, longChecks, repeats } = appends
  const { tables, tableBytes, memoryBytes, unindexedEvents } = indexStats
  yield counter('myelin.dcb.conflicts', 'Appends whose condition was not met', conflicts.count, tags)
  yield gauge('myelin.dcb.conflict.event', 'Event that broke the last condition', conflicts.lastToken, tags)
  yield counter('myelin.dcb.checks.long', 'Checks that took a second or more', longChecks.count, tags)
  yield counter('myelin.dcb.repeats', 'Appends repeated after a lost answer', repeats, tags)
  yield gauge('myelin.dcb.streams', 'Open streams', reads.openStreams, tags)
  yield gauge('myelin.dcb.searches.running', 'Long checks and reads that take turns', turns.running, tags)
  yield gauge('myelin.dcb.searches.waiting', 'Long checks and reads that wait', turns.waiting, tags)
  yield counter('myelin.dcb.searches.slices', 'Turns of long checks and reads', turns.slices, tags)
  yield counter('myelin.dcb.tag.changes', 'Changes of the tags of stored events', tagChangeCount, tags)
  yield gauge('myelin.dcb.index.tables', 'Files of the index of tags', tables, tags)
  yield gauge('myelin.dcb.index.disk', 'Index of tags in files', tableBytes, tags, 'bytes')
  yield gauge('myelin.dcb.index.memory', 'Index of tags in memory', memoryBytes, tags, 'bytes')
  yield gauge('myelin.dcb.index.behind', 'Events that are not indexed yet', unindexedEvents, tags)
}
