import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** The heap may grow by about this much between two full collections, within the two percentages. */
const GROWTH_BYTES = 160 * 1024 * 1024
/** The maximum that V8 allows. */
const GROWTH_PERCENT_MAX = 300
const GROWTH_PERCENT_MIN = 50
const TUNING_INTERVAL_MS = 100

/**
 * Makes full garbage collections less frequent. V8 counts event buffers towards the heap limit although they live off-heap. The heap itself
 * is small, so by default a few dozen megabytes of short-lived buffers trigger a full collection, several times per second under load.
 *
 * V8 applies the growth rate to the heap that survives the next collection. A flood can fill the heap within a second, so the rate follows
 * the current size of the heap. Otherwise, a full heap would be allowed to quadruple.
 */
export function tuneGarbageCollection(): void {
  let currentPercent = 0
  const tune = () => {
    const desired = 10 * Math.round((10 * GROWTH_BYTES) / getHeapStatistics().used_heap_size)
    const percent = Math.min(GROWTH_PERCENT_MAX, Math.max(GROWTH_PERCENT_MIN, desired))
    if (percent !== currentPercent) setFlagsFromString(`--heap-growing-percent=${percent}`)
    currentPercent = percent
  }
  tune()
  setInterval(tune, TUNING_INTERVAL_MS).unref()
}
