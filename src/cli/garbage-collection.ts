import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** Lets the heap grow to four times its size between collections, the maximum that V8 allows. */
const GROWTH_PERCENT_MAX = 300
/** A large heap, as on a node with many contexts, may only double. A medium-sized heap may grow by `GROWTH_BYTES`. */
const GROWTH_PERCENT_MIN = 100
const GROWTH_BYTES = 120 * 1024 * 1024

/** Retunes the growth rate after each full collection. Collections are detected through the finalization of a dummy object. */
const afterCollection = new FinalizationRegistry<undefined>(tuneGarbageCollection)

/**
 * Makes full garbage collections less frequent. V8 counts event buffers towards the heap limit although they live off-heap. The heap itself
 * is small, so by default a few dozen megabytes of short-lived buffers trigger a full collection, several times per second under load.
 */
export function tuneGarbageCollection(): void {
  const desired = Math.round((100 * GROWTH_BYTES) / getHeapStatistics().used_heap_size)
  const percent = Math.min(GROWTH_PERCENT_MAX, Math.max(GROWTH_PERCENT_MIN, desired))
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  afterCollection.register({}, undefined)
}
