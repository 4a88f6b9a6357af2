import type { Message } from './message.js'
import type { Raft } from './raft.js'
import { type Entry, entrySize, payloadSize, type SnapshotMeta } from './types.js'

/** Marks the entries and the snapshot of a completed write as stable. */
export function handleStorageAppendResponse(raft: Raft, { index, logTerm, snapshot }: Message): void {
  if (index !== 0) raft.log.stableTo(index, logTerm)
  if (snapshot !== undefined) markSnapshotApplied(raft, snapshot)
}

/** Marks a snapshot as stable and applied. */
export function markSnapshotApplied(raft: Raft, { index }: SnapshotMeta): void {
  raft.log.stableSnapshotTo(index)
  raft.appliedTo(index, 0)
}

/** Advances the applied index. The entries no longer count toward `applyBytesMax` and `uncommittedBytesMax`. */
export function handleStorageApplyResponse(raft: Raft, entries: readonly Entry[]): void {
  const last = entries.at(-1)
  if (last === undefined) return
  let bytes = 0
  for (const entry of entries) bytes += entrySize(entry)
  raft.appliedTo(last.index, bytes)
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - payloadSize(entries))
}
