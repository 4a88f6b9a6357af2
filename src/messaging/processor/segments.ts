// The segments of an event processor form a binary tree. Segment `id` of `onePartOf` has the events whose hash is `id` modulo `onePartOf`.

import type { EventProcessorInfo_SegmentStatus } from '../../wire/generated/control.js'

export type SegmentStatus = Readonly<EventProcessorInfo_SegmentStatus>

type Segment = Pick<SegmentStatus, 'segmentId' | 'onePartOf'>

export function segmentKey({ segmentId, onePartOf }: Segment): string {
  return `${segmentId}/${onePartOf}`
}

export function isHealthy({ errorState }: SegmentStatus): boolean {
  return errorState === ''
}

/**
 * Returns the highest `tokenPosition` that these reports prove for all events, or undefined if they do not cover all. Around a split or
 * a merge, they can hold both a segment and its halves.
 */
export function provenTokenPosition(reports: readonly SegmentStatus[]): number | undefined {
  const own = highestPositions(reports, report => [report])
  const branches = new Set(reports.flatMap(ancestorsOf).map(segmentKey))
  const proven = (segmentId: number, onePartOf: number): number => {
    const key = segmentKey({ segmentId, onePartOf })
    const halves = branches.has(key)
      ? Math.min(proven(segmentId, 2 * onePartOf), proven(segmentId + onePartOf, 2 * onePartOf))
      : Number.NEGATIVE_INFINITY
    return Math.max(own.get(key) ?? Number.NEGATIVE_INFINITY, halves)
  }
  const position = proven(0, 1)
  return Number.isFinite(position) ? position : undefined
}

/**
 * Returns the reports in error whose events a healthy report has taken over. A pooled processor of Axon Framework can go on reporting
 * a segment that it has lost, in error and at the position of its claim, until it is restarted.
 */
export function leftoversAmong(reports: readonly SegmentStatus[]): ReadonlySet<SegmentStatus> {
  if (reports.every(isHealthy)) return new Set()
  const healthy = reports.filter(isHealthy)
  const own = highestPositions(healthy, report => [report])
  const below = highestPositions(healthy, ancestorsOf)
  const isTakenOver = (report: SegmentStatus) =>
    [
      below.get(segmentKey(report)),
      ...[report, ...ancestorsOf(report)].map(one => own.get(segmentKey(one)))
    ].some(position => position !== undefined && position >= report.tokenPosition)
  return new Set(reports.filter(report => !isHealthy(report) && isTakenOver(report)))
}

/**
 * Returns the reports of segments that lie inside another reported segment, such as 3/4 inside 1/2. After a split or a merge, either
 * report may be the outdated one. Two sizes of the same id do not count, because only one instance can hold that id's claim.
 */
export function nestedAmong(reports: readonly SegmentStatus[]): SegmentStatus[] {
  const keys = new Set(reports.map(segmentKey))
  return reports.filter(report =>
    ancestorsOf(report).some(one => one.segmentId !== report.segmentId && keys.has(segmentKey(one)))
  )
}

function highestPositions(
  reports: readonly SegmentStatus[],
  segmentsOf: (report: SegmentStatus) => readonly Segment[]
): Map<string, number> {
  const positions = new Map<string, number>()
  for (const report of reports)
    for (const key of segmentsOf(report).map(segmentKey))
      positions.set(key, Math.max(positions.get(key) ?? report.tokenPosition, report.tokenPosition))
  return positions
}

/** Returns the larger segments that contain a segment. There are at most 31. */
function ancestorsOf({ segmentId, onePartOf }: Segment): Segment[] {
  const ancestors = []
  for (let parts = 1; parts < onePartOf; parts *= 2)
    ancestors.push({ segmentId: segmentId % parts, onePartOf: parts })
  return ancestors
}
