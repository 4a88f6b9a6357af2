import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'

const ITEMS_PER_SLICE = 1000

/** Lets other work run in between. Many contexts have so many metrics that one pass would delay heartbeats for a second. */
export async function* inSlices<T>(items: Iterable<T>): AsyncGenerator<T[]> {
  const slice: T[] = []
  for (const item of items) {
    if (slice.push(item) < ITEMS_PER_SLICE) continue
    yield slice.splice(0)
    await yieldToEventLoop(systemClock)
  }
  yield slice
}
