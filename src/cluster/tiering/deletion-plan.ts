import type { TimeWatermark } from '../../eventstore/index.js'
import { CLOCK_TOLERANCE_MS } from './clock-quorum.js'
import type { ClusterTime } from './cluster-clock.js'

/** The clocks and the policy must be stable for a while before events are watermarked or deleted. This is the upper limit on that wait. */
export const STABILITY_WINDOW_MS_MAX = 60 * 60_000
/** Sealing the active segment four times per retention period means that an event outlives its retention time by at most 25%. */
const SEALS_PER_RETENTION_TIME = 4

/** The input of `planDeletion`: one replica's view of its context. */
export interface DeletionPlanInput {
  /** The retention time, or Infinity if the context never deletes events. */
  readonly retentionMs: number
  /** How long ago this node first observed the current retention time, measured on its monotonic clock. */
  readonly policyAgeMs: number
  readonly time: ClusterTime
  /**
   * Whether this round has already written a watermark. A round writes at most one. Under constant appends a new watermark may always be
   * due, so deletion would otherwise starve.
   */
  readonly hasMarked: boolean
  readonly nextToken: number
  /** The first token of this replica's active segment. */
  readonly activeSegment: number
  /** The token of the newest watermark. */
  readonly markedBefore: number
  readonly lastSeal: TimeWatermark | undefined
  /** The oldest watermark that still covers undeleted events. */
  readonly oldestMark: TimeWatermark | undefined
}

/** The next action of deletion by age. */
export type DeletionStep =
  | { readonly kind: 'wait' }
  /** Deletion cannot proceed. `reason` explains why, and what the operator should do. */
  | { readonly kind: 'suspend'; readonly reason: string }
  /** Seal the active segment, and write a watermark at its end. */
  | { readonly kind: 'seal' }
  /** Write a watermark at the end of the sealed segments. */
  | { readonly kind: 'mark'; readonly token: number }
  | { readonly kind: 'delete'; readonly before: number }

/** Returns how long the agreed time must have advanced steadily before it is trusted. */
export function stabilityWindowMs(retentionMs: number): number {
  return Math.min(retentionMs, STABILITY_WINDOW_MS_MAX)
}

/** Returns the next step of deletion by age (ADR 29). Age is measured by watermarks, never by the timestamps in events or records. */
export function planDeletion(facts: DeletionPlanInput): DeletionStep {
  const { retentionMs, time, oldestMark } = facts
  if ('disagreement' in time)
    return suspend(
      `no majority of the nodes agrees on the time to within a minute (${time.disagreement}). Correct the clock skew, or start the missing nodes`
    )
  if (time.steadyMs < stabilityWindowMs(retentionMs))
    return time.hasJumped
      ? suspend(
          'the clock has jumped. Verify that the time is correct. Deletion resumes once the clock has been stable for an hour, or for the retention time if that is shorter'
        )
      : { kind: 'wait' }
  const marking = facts.hasMarked ? undefined : dueMarking(facts, time.latestMs)
  if (marking !== undefined) return marking
  if (oldestMark === undefined) return { kind: 'wait' }
  if (oldestMark.atMs > time.latestMs + CLOCK_TOLERANCE_MS)
    return suspend(
      `the oldest events are dated ${new Date(oldestMark.atMs).toISOString()}, which is in the future. Correct the clocks if they are behind. Otherwise, the retention time is measured from that date`
    )
  const isExpired =
    time.earliestMs - oldestMark.atMs >= retentionMs && facts.policyAgeMs >= stabilityWindowMs(retentionMs)
  return isExpired ? { kind: 'delete', before: oldestMark.token } : { kind: 'wait' }
}

function dueMarking(
  { retentionMs, nextToken, activeSegment, markedBefore, lastSeal }: DeletionPlanInput,
  nowMs: number
): DeletionStep | undefined {
  // Use the absolute difference, so that a seal with a future timestamp does not block later seals.
  const isSealDue =
    lastSeal === undefined || Math.abs(nowMs - lastSeal.atMs) >= retentionMs / SEALS_PER_RETENTION_TIME
  if (Number.isFinite(retentionMs) && isSealDue && nextToken > (lastSeal?.token ?? 0)) return { kind: 'seal' }
  return activeSegment > markedBefore ? { kind: 'mark', token: activeSegment } : undefined
}

function suspend(reason: string): DeletionStep {
  return { kind: 'suspend', reason }
}
