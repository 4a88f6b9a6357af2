import type { Entry, Index, SnapshotMeta, Term } from './types.js'

/**
 * The core's synchronous, read-only view of the stored log (`Storage` in etcd). A write must be visible here by the time its response is
 * delivered. Until then, the core keeps the entries in its unstable log.
 */
export interface LogView {
  /** Returns the index that follows the last compacted entry. */
  firstIndex(): Index
  lastIndex(): Index
  /** Returns the term of an entry in [firstIndex() - 1, lastIndex()], or undefined outside that range. */
  term(index: Index): Term | undefined
  /**
   * Returns the entries in [from, to), up to `bytesMax` as measured by `entrySize`, but at least one entry. Returns undefined if they are
   * not in memory. The view then starts loading them, and the core retries after `entriesLoaded`.
   */
  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] | undefined
  /** Returns the latest snapshot to send to `peer`, or undefined if it is temporarily unavailable. */
  snapshot(peer: number): SnapshotMeta | undefined
}
