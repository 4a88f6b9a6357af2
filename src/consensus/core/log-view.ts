import type { Entry, Index, SnapshotMeta, Term } from './types.js'

/**
 * The core's synchronous, read-only view of the stored log (`Storage` in etcd). Written entries must be visible here before the driver
 * reports the write as complete. Until then, the core keeps them in its unstable log.
 */
export interface LogView {
  /** Returns the index that follows the last compacted entry. */
  firstIndex(): Index
  lastIndex(): Index
  /** Returns the term of an entry in [firstIndex() - 1, lastIndex()], or undefined outside that range. */
  term(index: Index): Term | undefined
  /**
   * Returns the entries in [from, to), limited to `bytesMax` as measured by `entrySize`. At least one entry is included. If the entries are
   * not in memory, starts loading them and returns undefined. The core retries after `entriesLoaded` is called.
   */
  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] | undefined
  /** Returns the latest snapshot to send to `peer`, or undefined if it is temporarily unavailable. */
  snapshot(peer: number): SnapshotMeta | undefined
}
