import { LRUCache } from 'lru-cache'
import type { Clock } from '../../kernel/index.js'
import type { EventProcessorInfo } from '../../wire/generated/control.js'
import { isKeyIn } from './processor-identity.js'
import { isHealthy, type SegmentStatus, segmentKey } from './segments.js'

/** What the clients of one node have reported about a processor. Nodes exchange it as JSON. */
export interface PastReports {
  /** The last healthy report of each segment, whether or not it is still claimed. */
  readonly segments: readonly { readonly report: SegmentStatus; readonly ageMs: number }[]
  /** How long ago the last report was that is not `isSteady`. Absent if no client of the node has run the processor. */
  readonly steadyMs?: number
}

interface Entry {
  readonly segments: Map<string, { readonly report: SegmentStatus; readonly atMs: number }>
  readonly steadySinceMs: number
}

/** No client can be charged for the history, which outlasts it. Without an entry, a query merely waits until its segments are claimed. */
const HISTORY_BYTES_MAX = 8 * 1024 * 1024
const ENTRY_BYTES_MAX = HISTORY_BYTES_MAX / 16
const ENTRY_BYTES = 512
const SEGMENT_BYTES = 256

/** Remembers how far each segment had come, so that a segment's position is known while it has no owner (ADR 60). */
export class SegmentHistory {
  /** By `processorKey`. */
  readonly #entries = new LRUCache<string, Entry>({
    maxSize: HISTORY_BYTES_MAX,
    maxEntrySize: ENTRY_BYTES_MAX,
    sizeCalculation: ({ segments }, key) => ENTRY_BYTES + 2 * key.length + SEGMENT_BYTES * segments.size
  })

  constructor(private readonly clock: Clock) {}

  record(key: string, reports: readonly SegmentStatus[], isSteady: boolean): void {
    const atMs = this.clock.monotonicMs()
    const previous = this.#entries.get(key)
    const segments: Entry['segments'] = previous?.segments ?? new Map()
    const healthy = reports.filter(isHealthy)
    // Whatever has set one segment back has probably done so with the others.
    if (healthy.some(one => one.tokenPosition < (segments.get(segmentKey(one))?.report.tokenPosition ?? -1)))
      segments.clear()
    for (const report of healthy) segments.set(segmentKey(report), { report, atMs })
    this.#entries.set(key, { segments, steadySinceMs: isSteady && previous ? previous.steadySinceMs : atMs })
  }

  forget(context: string): void {
    for (const key of [...this.#entries.keys()]) if (isKeyIn(context, key)) this.#entries.delete(key)
  }

  of(key: string): PastReports {
    const entry = this.#entries.peek(key)
    if (entry === undefined) return { segments: [] }
    const nowMs = this.clock.monotonicMs()
    return {
      segments: Array.from(entry.segments.values(), ({ report, atMs }) => ({ report, ageMs: nowMs - atMs })),
      steadyMs: nowMs - entry.steadySinceMs
    }
  }
}

/** Returns the newest report of each segment id. */
export function newestReports(nodes: readonly PastReports[]): Map<number, PastReports['segments'][number]> {
  const newestLast = nodes.flatMap(({ segments }) => segments).sort((one, other) => other.ageMs - one.ageMs)
  return new Map(newestLast.map(past => [past.report.segmentId, past]))
}

/**
 * Returns whether two consecutive reports of an instance show no sign of a reset. To reset a processor, an instance stops it, which
 * releases its segments, and then starts it and replays. Any of these steps may fall between two reports.
 */
export function isSteady(before: EventProcessorInfo | undefined, after: EventProcessorInfo): boolean {
  if (before?.tokenStoreIdentifier !== after.tokenStoreIdentifier || !before.running || !after.running)
    return false
  const held = new Map(
    before.segmentStatus.filter(isHealthy).map(one => [segmentKey(one), one.tokenPosition])
  )
  return (
    (held.size === 0 || after.segmentStatus.some(isHealthy)) &&
    after.segmentStatus.every(
      one => !isHealthy(one) || (!one.replaying && one.tokenPosition >= (held.get(segmentKey(one)) ?? -1))
    )
  )
}
