import type { TimeMark } from '../../eventstore/index.js'
import { CLOCK_TOLERANCE_MS } from './clock-quorum.js'
import type { ClusterTime } from './cluster-clock.js'

/** The longest time for which clocks and policy must be unchanged before events are dated or deleted. */
const HOLD_MS_MAX = 60 * 60_000
/** So an event outlives the retention time by at most a quarter. */
const SEALS_PER_RETENTION_TIME = 4

/** What one replica knows of its context. */
export interface DeletionFacts {
  /** The retention time; infinite if the context deletes nothing. */
  readonly keptMs: number
  /** For how long this node has seen this retention time, by its monotonic clock. */
  readonly policyAgeMs: number
  readonly time: ClusterTime
  /** This round has written a time mark. Under constant appends one may always be due, which must not hold up deletion. */
  readonly hasMarked: boolean
  readonly nextToken: number
  /** First token of this replica's active segment. */
  readonly activeSegment: number
  /** Token of the newest time mark. */
  readonly markedBefore: number
  readonly lastSeal: TimeMark | undefined
  /** The first time mark with events that are not deleted. */
  readonly oldestMark: TimeMark | undefined
}

export type DeletionStep =
  | { readonly kind: 'wait' }
  /** `reason` is for operators, and says what to do. */
  | { readonly kind: 'suspend'; readonly reason: string }
  /** Seal the active segment, and mark the time at its end. */
  | { readonly kind: 'seal' }
  /** Mark the time at the end of the full segments. */
  | { readonly kind: 'mark'; readonly token: number }
  | { readonly kind: 'delete'; readonly before: number }

/** For how long the agreed time must have advanced steadily before it is trusted. */
export function holdMs(keptMs: number): number {
  return Math.min(keptMs, HOLD_MS_MAX)
}

/** The next step of deletion by age (docs/adr/0029-deletion-by-age.md). The times in events and records play no part. */
export function planDeletion(facts: DeletionFacts): DeletionStep {
  const { keptMs, time, oldestMark } = facts
  if ('disagreement' in time)
    return suspend(
      `no majority of the nodes agrees on the time within a minute (${time.disagreement}). Correct the wrong clock, or start the missing nodes`
    )
  if (time.steadyMs < holdMs(keptMs))
    return time.hasJumped
      ? suspend(
          'the clock has jumped. Make sure that it is right: deletion resumes when it has run steadily for an hour, or for the retention time if that is shorter'
        )
      : { kind: 'wait' }
  const marking = facts.hasMarked ? undefined : dueMarking(facts, time.latestMs)
  if (marking !== undefined) return marking
  if (oldestMark === undefined) return { kind: 'wait' }
  if (oldestMark.atMs > time.latestMs + CLOCK_TOLERANCE_MS)
    return suspend(
      `the oldest events are dated ${new Date(oldestMark.atMs).toISOString()}, which is in the future. Correct the clocks if they are behind; otherwise the retention time counts from that date`
    )
  const isExpired = time.earliestMs - oldestMark.atMs >= keptMs && facts.policyAgeMs >= holdMs(keptMs)
  return isExpired ? { kind: 'delete', before: oldestMark.token } : { kind: 'wait' }
}

function dueMarking(
  { keptMs, nextToken, activeSegment, markedBefore, lastSeal }: DeletionFacts,
  nowMs: number
): DeletionStep | undefined {
  // The distance counts in both directions, so that a seal with a wrong time does not stop later ones.
  const isSealDue =
    lastSeal === undefined || Math.abs(nowMs - lastSeal.atMs) >= keptMs / SEALS_PER_RETENTION_TIME
  if (Number.isFinite(keptMs) && isSealDue && nextToken > (lastSeal?.token ?? 0)) return { kind: 'seal' }
  return activeSegment > markedBefore ? { kind: 'mark', token: activeSegment } : undefined
}

function suspend(reason: string): DeletionStep {
  return { kind: 'suspend', reason }
}
