import type { ProcessorStatus } from '../processor/processor-status.js'
import type { PastReports } from '../processor/segment-history.js'
import { isHealthy, type SegmentStatus } from '../processor/segments.js'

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
  // A reset needs the claims of all segments, so one instance that has held a segment throughout rules it out.
  const heldMs = instances.reduce(
    (max, { segments, steadyMs }) => (segments.some(isHealthy) ? Math.max(max, steadyMs) : max),
    -1
  )
  // Instances that merely stand by rule it out only together.
  const standbyMs = history.isComplete
    ? Math.min(...history.nodes.map(({ steadyMs }) => steadyMs ?? Number.POSITIVE_INFINITY))
    : -1
  const ageMsMax = Math.max(heldMs, standbyMs)
  return history.nodes.flatMap(({ segments }) =>
    segments.flatMap(({ report, ageMs }) => (ageMs <= ageMsMax ? report : []))
  )
}

/** Returns the last report of each segment, even if a reset may have followed. That is good enough to tell an operator where to look. */
export function lastReports({ nodes }: ProcessorHistory): SegmentStatus[] {
  const newestLast = nodes.flatMap(({ segments }) => segments).sort((one, other) => other.ageMs - one.ageMs)
  return [...new Map(newestLast.map(({ report }) => [report.segmentId, report])).values()]
}
