// Sizes V8's heap from inside the process, so that it needs no flags (ADR 68). Once a flag has changed, V8 rejects all cached code,
// including that of Node's own modules. So call these functions only after most code has been loaded.
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'

const INTERVAL_MS = 100

/** The heap may grow by about this much between two full collections, within the two percentages. */
const GROWTH_BYTES = 160 * 1024 * 1024
/** V8's maximum of 300 would take up to 40 MB more under load (ADR 68). */
const GROWTH_PERCENT_MAX = 100
const GROWTH_PERCENT_MIN = 50

/**
 * Sets how much garbage may wait for a full collection, unless `--heap-growing-percent` is given. V8 counts event buffers as garbage on the
 * heap. The heap itself is small, so by default short-lived buffers trigger several full collections per second under load.
 *
 * V8 applies the growth rate to the heap that survives the next collection. A flood can fill the heap within a second, so the rate follows
 * the current size of the heap. Otherwise, a full heap would be allowed to double.
 */
export function limitOldGeneration(): void {
  if (hasNodeOption(/heap.growing.percent/)) return
  adjustFlag('heap-growing-percent', 0, () => {
    const desired = 10 * Math.round((10 * GROWTH_BYTES) / getHeapStatistics().used_heap_size)
    return Math.min(GROWTH_PERCENT_MAX, Math.max(GROWTH_PERCENT_MIN, desired))
  })
}

/** Each half of the young generation doubles until it has this size. It usually ends at 16 MiB, but can shrink to any size in between. */
const SEMI_SPACE_BYTES = 10 * 1024 * 1024

/**
 * Keeps the young generation as small as on Node.js 20, unless an option such as `--max-semi-space-size` is given. Node.js 24 lets it grow
 * four times as large, and dead buffers then wait that much longer to be freed. V8 reads that option only at startup, but the growth
 * factor each time it grows.
 */
export function limitYoungGeneration(): void {
  if (hasNodeOption(/semi.space/)) return
  adjustFlag('semi-space-growth-factor', 2, () => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')
    const bytes = young === undefined ? 0 : young.space_used_size + young.space_available_size
    return bytes < SEMI_SPACE_BYTES ? 2 : 1
  })
}

/** Returns whether the operator has passed a matching option to Node.js. */
export function hasNodeOption(pattern: RegExp): boolean {
  return pattern.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)
}

function adjustFlag(name: string, defaultValue: number, choose: () => number): void {
  let current = defaultValue
  setInterval(() => {
    const value = choose()
    if (value !== current) setFlagsFromString(`--${name}=${value}`)
    current = value
  }, INTERVAL_MS).unref()
}
