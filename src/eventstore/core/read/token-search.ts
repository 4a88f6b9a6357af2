import { scanStored } from '../append/stored-event.js'
import type { ContextState } from '../context-state.js'

const EVENTS_PER_STEP = 1024
const BYTES_PER_STEP = 1024 * 1024

/** Token of the first event whose timestamp is at least `instantMs`; the next token when all are older or deleted; −1 if there never was one. */
export async function searchToken(
  { segments, index, times, parts }: ContextState,
  instantMs: number
): Promise<number> {
  if (segments.nextToken === 0) return -1
  let start = times.searchFrom(instantMs, [...index.pending, index.active]) ?? segments.nextToken
  // The index has the timestamps with which the events were appended.
  const { postdated } = parts.transformations.saved.extent
  if (postdated !== undefined && postdated.timestampMs >= instantMs) start = Math.min(start, postdated.token)
  if (start === segments.nextToken) return start
  const cursor = segments.cursor(start)
  try {
    for (;;) {
      const run = await cursor.next(EVENTS_PER_STEP, BYTES_PER_STEP)
      if (run.events.length === 0) return segments.nextToken
      const found = run.events.findIndex(event => scanStored(event).timestampMs >= instantMs)
      if (found >= 0) return run.firstToken + found
    }
  } finally {
    cursor.close()
  }
}
