import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'

const ITEMS_PER_SLICE = 1000

/**
 * Yields `items` in batches, and lets the event loop run between them. A node with many contexts has so many metrics that a single pass
 * would delay heartbeats by a second.
 */
export async function* inSlices<T>(items: Iterable<T>): AsyncGenerator<T[]> {
  const slice: T[] = []
  for (const item of items) {
    if (slice.push(item) < ITEMS_PER_SLICE) continue
    yield slice.splice(0)
    await yieldToEventLoop(systemClock)
  }
  yield slice
}
