import type { FileSystem, SegmentCheckpoint } from '../../storage/index.js'

/** The value that each feature has saved in a checkpoint or a transfer manifest, under the name of the feature. */
export type SavedFeatures = Readonly<Record<string, unknown>>

/** The checkpoint of a context, without the fields that only make sense on the node that wrote it. */
export interface PortableCheckpoint extends SavedFeatures {
  readonly segments: SegmentCheckpoint
}

/** What a checkpoint stores about a context, in addition to the context's keys. */
export interface ContextCheckpoint extends PortableCheckpoint {
  /** The key space that holds the state; absent: the first one of the context. */
  readonly keySpace?: number
  /** Set when the state came from a peer. Some of its files may still have to be moved to the directory of the context. */
  readonly installed?: InstalledSegments
}

/**
 * Stored in a checkpoint whose state came from a peer. The files were received in a separate directory, and some may still have to be moved
 * to the directory of the context.
 */
export interface InstalledSegments {
  /** Name below the directory of the context. */
  readonly directory: string
  /** First tokens of all segments of the state. */
  readonly segments: readonly number[]
  /** Those of them that are taken from the folder `RETURNED`. */
  readonly returned?: readonly number[]
}

export interface SegmentPlace {
  readonly fs: FileSystem
  /** Directory of the context. */
  readonly directory: string
  readonly suffix: string
}

/** Describes what the features store, so that the core can copy, transfer and remove the state of a context, even one that is not open. */
export interface StateSchema {
  /** Every kind of key that carries a key space and belongs to the replicated state, ascending. */
  readonly keyKinds: readonly number[]
  /** The kinds of keys whose values contain events. */
  readonly eventKeyKinds: readonly number[]
  /** Picks the values of all features from a checkpoint or a manifest. A missing value is replaced by the feature's initial one. */
  savedFeatures(from: SavedFeatures | undefined): SavedFeatures
  /** Returns the token before which the events of a checkpoint are deleted. */
  firstToken(checkpoint: SavedFeatures | undefined): number
  /** Returns the oldest manifest format that can carry the values of a checkpoint; 0 if any can. */
  manifestFormat(checkpoint: SavedFeatures): number
  /** Deletes the files that features have derived from the event files in a directory. */
  removeFiles(place: SegmentPlace): Promise<void>
}
