/** The feature version that introduced erasure records, and the replacement of tagged and scheduled events. */
export const ERASURE_FEATURE_VERSION = 7

/** The replicated record of a change that made stored content unreadable. It names neither a data subject nor a value. Stored as JSON. */
export interface Erasure {
  /** Counts a context's erasures, from 1. */
  readonly number: number
  /** When the change became irreversible, in milliseconds since the epoch. */
  readonly atMs: number
  /** The name of the user or application that requested it. */
  readonly requester: string
  /** The transformation that changed events, or the plugin that destroyed keys. */
  readonly source: { readonly transformation: string } | { readonly plugin: string }
  /** The number of changes in the transformation, or of keys. */
  readonly count: number
  /** A replica's disks hold none of the old content once its `finishedCompactions` has reached this number. */
  readonly compaction: number
}
