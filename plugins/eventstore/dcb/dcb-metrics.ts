import type { ContextStore } from '../../../src/eventstore/index.js'
import { dcbFeature } from '../../../src/eventstore/index.js'
import { counter, gauge, type Measurement, type Tags } from '../../../src/kernel/index.js'

/** The metrics that only a DCB context has. */
export function* dcbMetrics(store: ContextStore, tags: Tags): Iterable<Measurement> {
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
