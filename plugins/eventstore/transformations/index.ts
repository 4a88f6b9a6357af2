import {
  type ContextStore,
  EventStoreToken,
  TransformationStatistics,
  type TransformationSummary,
  transformationFeature
} from '../../../src/eventstore/index.js'
import { gauge, type Measurement, provide } from '../../../src/kernel/index.js'
import { contributeContextMetrics, contributeService } from '../methods.js'
import { erasureService } from './erasure-service.js'
import { transformationService } from './transformation-service.js'

const PREFIX = 'myelin.transformation'

const ROWS_MAX = 10

/** The gRPC services, metrics and dashboard statistics of transformations. */
export const TRANSFORMATION_BINDINGS = [
  contributeService((eventStore, options, settings) => {
    const isEnabled = settings.boolean('axoniq.axonserver.event-transformation.enabled')
    return transformationService(eventStore, { ...options, isEnabled })
  }),
  contributeService(erasureService),
  contributeContextMetrics(transformationMetrics),
  provide(TransformationStatistics, EventStoreToken, eventStore => () => summarize(eventStore.stores()))
]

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

/** Yields the transformation metrics of a context, unless it has never had a transformation. */
function* transformationMetrics(store: ContextStore): Iterable<Measurement> {
  const tags = { context: store.name }
  const { newest, oldContent, obstacle } = store.feature(transformationFeature).progress
  if (newest === undefined) return
  yield gauge(
    `${PREFIX}.old.content`,
    "1 while old event content may remain on this node's disks",
    Number(oldContent !== 'erased'),
    tags
  )
  yield gauge(
    `${PREFIX}.blocked`,
    '1 while a transformation is blocked or failing on this node',
    Number(obstacle !== undefined),
    tags
  )
}
