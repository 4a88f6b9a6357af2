import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** The heap may grow by this much after a collection, to four times its size. V8 permits no more. */
const GROWTH_PERCENT_MAX = 300
/** A large heap, as that of many contexts, only doubles. In between, a heap grows by `GROWTH_BYTES`. */
const GROWTH_PERCENT_MIN = 100
const GROWTH_BYTES = 120 * 1024 * 1024

/** Calls back after the full collection that frees a registered object. */
const afterCollection = new FinalizationRegistry<undefined>(collectLessOften)

/**
 * V8 counts the buffers of events as part of the heap, although they are outside. The heap itself is small, so a few dozen megabytes of
 * short-lived buffers start a full collection, several times per second under load. This setting makes full collections less frequent.
 */
export function collectLessOften(): void {
  const wanted = Math.round((100 * GROWTH_BYTES) / getHeapStatistics().used_heap_size)
  const percent = Math.min(GROWTH_PERCENT_MAX, Math.max(GROWTH_PERCENT_MIN, wanted))
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  afterCollection.register({}, undefined)
}
