import type { Part } from '../part.js'
import { SnapshotCalls } from './snapshot-calls.js'
import { CHECK_IN_ENTRY, SnapshotEntry, SnapshotState } from './snapshot-state.js'
import { SnapshotKey } from './snapshot-store.js'

/** Snapshots of aggregates. A checkpoint saves how many were ever stored. */
export const snapshotPart: Part<SnapshotState, SnapshotCalls, number> = {
  entryKinds: SnapshotEntry,
  keyKinds: SnapshotKey,
  rulesMax: CHECK_IN_ENTRY,
  initial: 0,
  open: (context, count) => new SnapshotState(context, count),
  serve: store => new SnapshotCalls(store)
}
