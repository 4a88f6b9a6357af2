import { scanStoredEvent } from '../append/stored-event.js'
import type { IndexedSegments } from '../index/indexed-segments.js'

const EVENTS_PER_STEP = 1024
const BYTES_PER_STEP = 1024 * 1024

/**
 * Implements `StateServices.tokenAt`. The index holds only the original timestamps of the events. The scan therefore starts no later than
 * `firstPostdated`, the first token whose timestamp may have been moved forward by a transformation.
 */
export async function findTokenAtTime(
  { segments, index, times }: IndexedSegments,
  instantMs: number,
  firstPostdated: number
): Promise<number> {
  if (segments.nextToken === 0) return -1
  const indexed = times.searchFrom(instantMs, [...index.pending, index.active]) ?? segments.nextToken
  const start = Math.min(indexed, firstPostdated)
  if (start === segments.nextToken) return start
  const cursor = segments.cursor(start)
  try {
    for (;;) {
      const run = await cursor.next(EVENTS_PER_STEP, BYTES_PER_STEP)
      if (run.events.length === 0) return segments.nextToken
      const found = run.events.findIndex(event => scanStoredEvent(event).timestampMs >= instantMs)
      if (found >= 0) return run.firstToken + found
    }
  } finally {
    cursor.close()
  }
}
