// Sizes V8's heap from inside the process, so that it needs no flags (ADR 68). Once a flag has changed, V8 rejects all cached code,
// including that of Node's own modules. So call these functions only after most code has been loaded.
import { constants, PerformanceObserver } from 'node:perf_hooks'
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
 * Keeps the young generation small, unless an option such as `--max-semi-space-size` is given. By default, V8 lets it grow at least
 * four times as large, and dead buffers then wait that much longer to be freed. V8 reads that option only at startup, but the growth
 * factor each time it grows.
 */
export function limitYoungGeneration(): void {
  if (hasNodeOption(/semi.space/)) return
  adjustFlag('semi-space-growth-factor', 2, () => {
    const young = heapSpace('new_space')
    const bytes = young === undefined ? 0 : young.space_used_size + young.space_available_size
    return bytes < SEMI_SPACE_BYTES ? 2 : 1
  })
}

/**
 * Makes V8 allocate every object in the young generation. By default, once many objects of a literal have lived long, as those of bulk
 * appends do, it puts all later ones into the old generation. The buffers that a replay stores in them then cause a full collection a second.
 */
export function disablePretenuring(): void {
  if (!hasNodeOption(/allocation.site.pretenuring/)) setFlagsFromString('--no-allocation-site-pretenuring')
}

/** The old generation must have shrunk by this much, and to this share of its peak. Under a steady load, it keeps at least half. */
const SPARE_BYTES_MIN = 64 * 1024 * 1024
const REMAINING_SHARE_MAX = 0.4

/**
 * After a flood, makes the next full collection return the heap's spare pages to the system. V8 otherwise keeps them
 * until the node is idle. Buffers cannot use them, so a flood of buffers would come on top of an earlier flood of objects. Does nothing
 * if the operator has set one of the two flags.
 */
export function releaseSparePages(): void {
  if (hasNodeOption(/optimize.for.size|semi.space/)) return
  // V8 reads the flag when it starts to mark. If it stayed on, full collections would be several times as frequent.
  const observer = new PerformanceObserver(list => {
    const kinds = list.getEntries().map(entry => (entry.toJSON().detail as { kind: number }).kind)
    if (!kinds.includes(constants.NODE_PERFORMANCE_GC_INCREMENTAL)) return
    observer.disconnect()
    setFlagsFromString('--no-optimize-for-size')
  })
  let peakBytes = 0
  setInterval(() => {
    const bytes = heapSpace('old_space')?.space_size ?? 0
    peakBytes = Math.max(peakBytes, bytes)
    if (peakBytes - bytes < SPARE_BYTES_MIN || bytes > REMAINING_SHARE_MAX * peakBytes) return
    peakBytes = bytes
    setFlagsFromString('--optimize-for-size')
    observer.observe({ type: 'gc' })
  }, INTERVAL_MS).unref()
}

/** Returns whether the operator has passed a matching option to Node.js. */
export function hasNodeOption(pattern: RegExp): boolean {
  return pattern.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)
}

function heapSpace(name: string) {
  return getHeapSpaceStatistics().find(({ space_name }) => space_name === name)
}

function adjustFlag(name: string, defaultValue: number, choose: () => number): void {
  let current = defaultValue
  setInterval(() => {
    const value = choose()
    if (value !== current) setFlagsFromString(`--${name}=${value}`)
    current = value
  }, INTERVAL_MS).unref()
}
