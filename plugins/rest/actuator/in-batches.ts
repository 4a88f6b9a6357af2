import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'

const ITEMS_PER_BATCH = 1000

/**
 * Yields `items` in batches, and lets the event loop run between batches. On a node with many contexts, processing all metrics in one pass
 * would delay heartbeats by a second.
 */
export async function* inBatches<T>(items: Iterable<T>): AsyncGenerator<T[]> {
  const batch: T[] = []
  for (const item of items) {
    if (batch.push(item) < ITEMS_PER_BATCH) continue
    yield batch.splice(0)
    await yieldToEventLoop(systemClock)
  }
  yield batch
}
