import type { SegmentSummary } from '../../../storage/index.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'
import type { Erasure } from './erasure.js'
import { NO_TRANSFORMATIONS, type SavedTransformations, withName } from './transformation-state.js'

/** Tells which erasures have reached a replica, a backup or a detached replica (ADR 58). Nodes exchange it as JSON. */
export interface ErasureTrace {
  /** The name of its context, followed by those of the contexts from which that was restored. */
  readonly names: readonly string[]
  /** The number of its erasure records. */
  readonly count: number
  /** The ids of the newest of them. */
  readonly recentIds: readonly string[]
  /** The number of `Compact` requests that it has received. */
  readonly compactions: number
  readonly firstToken: number
  /** The highest version of its segments, and the token after the last segment with that version. */
  readonly rewritten: { readonly version: number; readonly to: number }
}

/** Returns the trace of a context's checkpoint and its segments, which must be in token order. */
export function erasureTraceOf(
  name: string,
  checkpoint: FeatureCheckpoints = {},
  segments: readonly Pick<SegmentSummary, 'segment' | 'nextToken' | 'version'>[] = []
): ErasureTrace {
  const { formerNames = [], erasures = 0, recentErasureIds = [], compactions } = transformationsOf(checkpoint)
  const { recoveredThrough = -1 } = transformationsOf(checkpoint)
  // Having finished one version is the same as being at the start of the next.
  let rewritten = { version: recoveredThrough + 1, to: 0 }
  for (const { version = 0, nextToken } of segments)
    if (version >= rewritten.version) rewritten = { version, to: nextToken }
  const firstToken = segments[0]?.segment ?? 0
  return {
    names: [name, ...formerNames],
    count: erasures,
    recentIds: recentErasureIds,
    compactions,
    firstToken,
    rewritten
  }
}

/**
 * Returns whether a copy has all changes of an erasure whose record it includes. A replica rewrites its segments in the order of the
 * transformations, and then of the tokens, so the last segment that it has rewritten tells how far it got.
 */
export function hasAllChanges(trace: ErasureTrace, { kind, compaction, rewrite }: Erasure): boolean {
  const { rewritten, firstToken } = trace
  // The command goes on erasing snapshots until it requests the compaction.
  if (kind === 'erase' && trace.compactions < compaction) return false
  if (rewrite === undefined || rewrite.to <= firstToken) return true
  return rewritten.version === rewrite.version
    ? rewritten.to >= rewrite.to
    : rewritten.version > rewrite.version
}

/** Notes in a checkpoint that it is restored under another name, so that the erasures of either context list the other one's copies. */
export function withFormerName<Checkpoint extends FeatureCheckpoints>(
  checkpoint: Checkpoint,
  from: string
): Checkpoint {
  return { ...checkpoint, transformations: withName(transformationsOf(checkpoint), from) }
}

/** Returns the transformation feature's value in a checkpoint. */
export function transformationsOf({ transformations }: FeatureCheckpoints): SavedTransformations {
  return (transformations as SavedTransformations | undefined) ?? NO_TRANSFORMATIONS
}
