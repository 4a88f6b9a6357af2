import type { ProcessorStatus } from '../processor/processor-status.js'
import { newestReports, type PastReports } from '../processor/segment-history.js'
import { isHealthy, type SegmentStatus, segmentKey } from '../processor/segments.js'

/** What all nodes remember of a processor. `isComplete` means that each connected node has responded. */
export interface ProcessorHistory {
  readonly nodes: readonly PastReports[]
  readonly isComplete: boolean
}

/**
 * Returns the past reports that still hold. A position in a token store falls only by a reset, and the store outlives a segment's former
 * owner if another instance reports the same store. `status` must consist of fresh reports.
 */
export function standingReports({ instances }: ProcessorStatus, history: ProcessorHistory): SegmentStatus[] {
  // A reset needs the claims of all segments, and leaves all to be replayed. So it is ruled out by one instance that has held a
  // segment throughout, or has claimed one since without replaying it.
  const heldMs = instances.reduce(
    (max, { segments, steadyMs }) => (segments.some(isHealthy) ? Math.max(max, steadyMs) : max),
    -1
  )
  // Instances that merely stand by rule it out only together.
  const standbyMs = history.isComplete
    ? Math.min(...history.nodes.map(({ steadyMs }) => steadyMs ?? Number.POSITIVE_INFINITY))
    : -1
  const ageMsMax = Math.max(heldMs, standbyMs)
  const standing = history.nodes.flatMap(({ segments }) =>
    segments.flatMap(({ report, ageMs }) => (ageMs <= ageMsMax ? report : []))
  )
  // After its tokens were deleted, a processor starts over without calling that a replay.
  const claimed = new Map(
    instances.flatMap(({ segments }) =>
      segments.filter(isHealthy).map(one => [segmentKey(one), one.tokenPosition])
    )
  )
  const hasFallen = (report: SegmentStatus) =>
    (claimed.get(segmentKey(report)) ?? report.tokenPosition) < report.tokenPosition
  return standing.some(hasFallen) ? [] : standing
}

/** Returns the last report of each segment, even if a reset may have followed. That is good enough to tell an operator where to look. */
export function lastReports({ nodes }: ProcessorHistory): SegmentStatus[] {
  return Array.from(newestReports(nodes).values(), ({ report }) => report)
}
