import { newestReports, type PastReports } from './segment-history.js'
import { isHealthy, type SegmentStatus, segmentKey } from './segments.js'

interface Failure {
  readonly sinceMs: number
  /** The size to report instead of the instance's. It is looked up when the segment recovers. */
  onePartOf?: number
}

/**
 * Corrects the sizes in the reports of one instance. When a pooled processor of Axon Framework claims a segment of which it has a
 * leftover, it reports the size of the leftover, although another instance may have split or merged the segment since.
 */
export class RevivedSegments {
  /** The segments of the last report that are in error or have recovered from one, by `segmentKey`. */
  #failures = new Map<string, Failure>()
  #isLookingUp = false

  /** `fetchHistory` asks all nodes what they remember of the processor, and never rejects. */
  constructor(private readonly fetchHistory: () => Promise<readonly PastReports[]>) {}

  /** Takes the instance's next report. Leaves out a segment while its size is being looked up, which takes one round trip. */
  correct(reports: readonly SegmentStatus[], nowMs: number): SegmentStatus[] {
    const before = this.#failures
    this.#failures = new Map()
    const corrected: SegmentStatus[] = []
    const revived = new Map<SegmentStatus, Failure>()
    for (const report of reports) {
      let failure = before.get(segmentKey(report))
      if (!isHealthy(report) && (failure === undefined || failure.onePartOf !== undefined))
        failure = { sinceMs: nowMs }
      if (failure !== undefined) this.#failures.set(segmentKey(report), failure)
      if (failure === undefined || !isHealthy(report)) corrected.push(report)
      else if (failure.onePartOf === undefined) revived.set(report, failure)
      else corrected.push({ ...report, onePartOf: failure.onePartOf })
    }
    if (revived.size > 0 && !this.#isLookingUp) void this.#lookUp(revived, nowMs)
    return corrected
  }

  /** Gives each segment the size that its last owner has reported. */
  async #lookUp(revived: ReadonlyMap<SegmentStatus, Failure>, nowMs: number): Promise<void> {
    this.#isLookingUp = true
    const newest = newestReports(await this.fetchHistory())
    this.#isLookingUp = false
    for (const [report, failure] of revived) {
      const last = newest.get(report.segmentId) ?? { report, ageMs: 0 }
      // A size that is too large would release queries early. One that was reported before the failure may predate a split.
      const isRecent = last.ageMs <= nowMs - failure.sinceMs
      failure.onePartOf = isRecent ? last.report.onePartOf : Math.max(last.report.onePartOf, report.onePartOf)
    }
  }
}
