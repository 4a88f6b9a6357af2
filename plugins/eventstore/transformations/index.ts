import {
  type ContextStore,
  EventStoreToken,
  TransformationStatistics,
  type TransformationSummary,
  transformationFeature
} from '../../../src/eventstore/index.js'
import { gauge, type Measurement, type Tags } from '../../../src/kernel/index.js'
import { GrpcService } from '../../../src/wire/grpc/index.js'
import type { FeatureSetup } from '../service-options.js'
import { transformationService } from './transformation-service.js'

const PREFIX = 'myelin.transformation'

const ROWS_MAX = 10

/** Registers the gRPC service, metrics and dashboard statistics of transformations. */
export function registerTransformations({
  services,
  settings,
  serviceOptions,
  addContextMetrics
}: FeatureSetup): void {
  const isEnabled = settings.boolean('axoniq.axonserver.event-transformation.enabled')
  services.add(GrpcService, bound =>
    transformationService(bound.get(EventStoreToken), { ...serviceOptions(bound), isEnabled })
  )
  addContextMetrics(transformationMetrics)
  services.bind(TransformationStatistics, bound => () => summarize(bound.get(EventStoreToken).stores()))
}

async function summarize(stores: readonly ContextStore[]): Promise<TransformationSummary[]> {
  const summaries: TransformationSummary[] = []
  for (const store of stores) {
    const { progress } = store.feature(transformationFeature)
    if (progress.newest === undefined) continue
    const { oldContent, obstacle } = progress
    const newest = await progress.list(ROWS_MAX)
    summaries.push({ context: store.name, newest, eventsLeft: progress.eventsLeft, oldContent, obstacle })
  }
  return summaries
}

/** Only a context that has used transformations has these metrics. */
function* transformationMetrics(store: ContextStore, tags: Tags): Iterable<Measurement> {
  const { newest, appliedCount, eventsLeft, oldContent, obstacle } =
    store.feature(transformationFeature).progress
  if (newest === undefined) return
  yield gauge(`${PREFIX}.requests`, 'Changes of the newest transformation', newest.sequence + 1, tags)
  yield gauge(`${PREFIX}.applied`, 'Applied transformations', appliedCount, tags)
  yield gauge(`${PREFIX}.events.left`, 'Events that this node has yet to go through', eventsLeft, tags)
  yield gauge(
    `${PREFIX}.old.content`,
    '1 while old content may be on the disks of this node',
    Number(oldContent !== 'erased'),
    tags
  )
  yield gauge(`${PREFIX}.blocked`, '1 while the work waits or fails', Number(obstacle !== undefined), tags)
}
