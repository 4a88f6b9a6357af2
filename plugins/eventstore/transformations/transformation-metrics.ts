import type { ContextStore } from '../../../src/eventstore/index.js'
import { transformationFeature } from '../../../src/eventstore/index.js'
import { gauge, type Measurement, type Tags } from '../../../src/kernel/index.js'

const PREFIX = 'myelin.transformation'

/** Only a context that has used transformations has these metrics. */
export function* transformationMetrics(store: ContextStore, tags: Tags): Iterable<Measurement> {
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
