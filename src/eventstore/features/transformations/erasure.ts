/** The feature version that introduced erasure records, and the replacement of tagged and scheduled events. */
export const ERASURE_FEATURE_VERSION = 7

/** The replicated record of a change that made stored content unreadable. It names neither a data subject nor a value. Stored as JSON. */
export interface Erasure {
  /** Counts a context's erasures, from 1. A restore or a quorum-loss recovery can cause a number to be used again. */
  readonly number: number
  /** Random, and therefore never used again. It is the id of the transformation, if there is one. */
  readonly id: string
  /**
   * `erase` is a transformation by `myelin erase`, and `shred` a destruction of keys by a plugin. `rotation` has destroyed only their copies
   * under a former secret.
   */
  readonly kind: 'erase' | 'transformation' | 'shred' | 'rotation'
  /** When the change became irreversible, in milliseconds since the epoch. */
  readonly atMs: number
  /** The name of the user or application that requested it. */
  readonly requester: string
  /** The number of changes in the transformation, or of keys. */
  readonly count: number
  /** The version that rewritten segments get, and the token after the last changed event. Absent for a shred or a rotation. */
  readonly rewrite?: { readonly version: number; readonly to: number }
  /** A replica's disks hold none of the old content once its `finishedCompactions` has reached this number. */
  readonly compaction: number
}

/** Returns the kind of erasure that a transformation with this description is. */
export function erasureKindOf(description: string): Erasure['kind'] {
  return description.startsWith('myelin erase') ? 'erase' : 'transformation'
}
