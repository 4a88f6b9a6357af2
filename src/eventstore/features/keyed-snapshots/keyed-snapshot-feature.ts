import type { Feature } from '../../core/feature.js'
import { KeyedSnapshotCalls } from './keyed-snapshot-calls.js'
import { KeyedSnapshotEntry } from './keyed-snapshot-entries.js'
import { KeyedSnapshotKey, KeyedSnapshotState } from './keyed-snapshot-state.js'

/** The snapshots of a DCB context. Clients choose their keys and sequences; neither is compared with the events. */
export const keyedSnapshotFeature: Feature<KeyedSnapshotState, KeyedSnapshotCalls> = {
  entryKinds: KeyedSnapshotEntry,
  keyKinds: KeyedSnapshotKey,
  open: context => new KeyedSnapshotState(context.overlay, context.keySpace),
  serve: store => new KeyedSnapshotCalls(store)
}
