import { defineFeature } from '../../core/feature.js'
import type { SnapshotNeeds } from './snapshot-calls.js'
import { SnapshotCalls } from './snapshot-calls.js'
import type { SnapshotStateNeeds } from './snapshot-state.js'
import { CHECK_IN_ENTRY, SnapshotEntry, SnapshotState } from './snapshot-state.js'
import { SnapshotKey } from './snapshot-store.js'

/** Snapshots of aggregates. A checkpoint saves how many were ever stored. */
export const snapshotFeature = defineFeature({
  name: 'snapshots',
  entryKinds: SnapshotEntry,
  keyKinds: SnapshotKey,
  eventKeyKinds: [SnapshotKey.snapshot],
  featureVersion: CHECK_IN_ENTRY,
  initial: 0,
  open: (context, count: number, needs: SnapshotStateNeeds) => new SnapshotState(context, count, needs),
  serve: (store, state, needs: SnapshotNeeds) => new SnapshotCalls(store, state, needs)
})
