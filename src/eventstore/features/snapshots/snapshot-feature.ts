import type { Feature } from '../../core/feature.js'
import { SnapshotCalls } from './snapshot-calls.js'
import { CHECK_IN_ENTRY, SnapshotEntry, SnapshotState } from './snapshot-state.js'
import { SnapshotKey } from './snapshot-store.js'

/** Snapshots of aggregates. A checkpoint saves how many were ever stored. */
export const snapshotFeature: Feature<SnapshotState, SnapshotCalls, number> = {
  entryKinds: SnapshotEntry,
  keyKinds: SnapshotKey,
  featureVersion: CHECK_IN_ENTRY,
  initial: 0,
  open: (context, count) => new SnapshotState(context, count),
  serve: store => new SnapshotCalls(store)
}
