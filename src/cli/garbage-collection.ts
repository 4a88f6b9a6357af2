import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** Lets the heap grow to four times its size between collections, the maximum that V8 allows. */
const GROWTH_PERCENT_MAX = 300
/** A large heap, as on a node with many contexts, may only double. A medium-sized heap may grow by `GROWTH_BYTES`. */
const GROWTH_PERCENT_MIN = 100
const GROWTH_BYTES = 120 * 1024 * 1024
/** A heap that a flood of requests has filled must not double, or the process would need three times `myelin.admission.memory-max`. */
const FULL_HEAP_BYTES = 256 * 1024 * 1024
const FULL_HEAP_GROWTH_PERCENT = 50

/** Retunes the growth rate after each full collection. Collections are detected through the finalization of a dummy object. */
const afterCollection = new FinalizationRegistry<undefined>(tuneGarbageCollection)

/**
 * Makes full garbage collections less frequent. V8 counts event buffers towards the heap limit although they live off-heap. The heap itself
 * is small, so by default a few dozen megabytes of short-lived buffers trigger a full collection, several times per second under load.
 */
export function tuneGarbageCollection(): void {
  const usedBytes = getHeapStatistics().used_heap_size
  const desired = Math.round((100 * GROWTH_BYTES) / usedBytes)
  const percentMin = usedBytes < FULL_HEAP_BYTES ? GROWTH_PERCENT_MIN : FULL_HEAP_GROWTH_PERCENT
  const percent = Math.min(GROWTH_PERCENT_MAX, Math.max(percentMin, desired))
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  afterCollection.register({}, undefined)
}
