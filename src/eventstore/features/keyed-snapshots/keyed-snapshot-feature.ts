import type { StateCore } from '../../core/feature.js'
import { defineFeature } from '../../core/feature.js'
import type { KeyedSnapshotNeeds } from './keyed-snapshot-calls.js'
import { KeyedSnapshotCalls } from './keyed-snapshot-calls.js'
import { KeyedSnapshotEntry } from './keyed-snapshot-entries.js'
import { KeyedSnapshotKey, KeyedSnapshotState } from './keyed-snapshot-state.js'

/** The snapshots of a DCB context. Clients choose their keys and sequences; neither is compared with the events. */
export const keyedSnapshotFeature = defineFeature({
  name: 'keyedSnapshots',
  entryKinds: KeyedSnapshotEntry,
  keyKinds: KeyedSnapshotKey,
  open: (context: StateCore) => new KeyedSnapshotState(context.overlay, context.keySpace),
  serve: (store, state, needs: KeyedSnapshotNeeds) => new KeyedSnapshotCalls(store, state, needs)
})
