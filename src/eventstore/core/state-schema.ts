import type { SegmentCheckpoint, SegmentDirectory } from '../../storage/index.js'

/** The values that the features have saved in a checkpoint or a transfer manifest, keyed by feature name. */
export type FeatureCheckpoints = Readonly<Record<string, unknown>>

/** A context's checkpoint payload, without the node-local fields. */
export interface PortableCheckpoint extends FeatureCheckpoints {
  readonly segments: SegmentCheckpoint
}

/** The payload that a checkpoint stores for a context, in addition to the context's keys. Stored as JSON. */
export interface ContextCheckpoint extends PortableCheckpoint {
  /** The key space that holds the state. Defaults to the context's first key space. */
  readonly keySpace?: number
  /** Set if the state came from a peer. Some of its files may not have been moved to the context's directory yet. */
  readonly installed?: InstalledSegments
}

/**
 * Describes the files of a state that came from a peer. They were received into a staging directory, and some may not have been moved to
 * the context's directory yet.
 */
export interface InstalledSegments {
  /** Name of the staging directory within the context's directory. */
  readonly directory: string
  /** First token of each segment in the state. */
  readonly segments: readonly number[]
  /** The subset of `segments` that is taken from the `returned` subdirectory. No longer written; see `convertReturnedFiles`. */
  readonly returned?: readonly number[]
}

/** Describes what the features store, so that the core can back up, transfer and remove the state of a context that is not open. */
export interface StateSchema {
  /** All key kinds that are scoped to a key space and belong to the replicated state, in ascending order. */
  readonly keyKinds: readonly number[]
  /** The key kinds whose values contain events. */
  readonly eventKeyKinds: readonly number[]
  /** Extracts the value of every feature from a checkpoint or a manifest. A missing value defaults to the feature's initial value. */
  savedFeatures(from: FeatureCheckpoints | undefined): FeatureCheckpoints
  /** Returns the first retained token as of a checkpoint. Earlier events have been deleted. */
  firstToken(checkpoint: FeatureCheckpoints | undefined): number
  /** Deletes the files that features have derived from the event files in a directory. */
  removeFiles(location: SegmentDirectory): Promise<void>
}
