import { constants } from 'node:os'
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'
import { escapeControls, type Kernel } from '../kernel/index.js'

/** A shutdown request, triggered by a signal. */
export interface StopRequest {
  readonly signal: AbortSignal
  /** Resolves with the name of the signal. */
  readonly requested: Promise<NodeJS.Signals>
}

/** Installs signal handlers. The first SIGTERM or SIGINT requests a graceful shutdown, and a second one exits immediately. */
export function listenForStop(onSecond: (exitCode: number) => void = process.exit): StopRequest {
  const controller = new AbortController()
  const requested = new Promise<NodeJS.Signals>(resolve => {
    const onSignal = (name: NodeJS.Signals) => {
      if (controller.signal.aborted) onSecond(128 + constants.signals[name])
      controller.abort()
      resolve(name)
    }
    process.on('SIGTERM', onSignal)
    process.on('SIGINT', onSignal)
  })
  return { signal: controller.signal, requested }
}

/** `EX_SOFTWARE` from sysexits.h. */
const UNEXPECTED_EXIT_CODE = 70

/**
 * Exits the process on an uncaught exception or unhandled rejection, because the process state is then unknown. Exiting is safe: it is
 * equivalent to a crash, and a crash loses no acknowledged data.
 */
export function exitOnUnexpectedErrors(kernel: Kernel): void {
  let isExiting = false
  process.on('uncaughtException', (error, origin) => {
    if (isExiting) return
    isExiting = true
    process.stderr.write(
      escapeControls(`${origin}: ${error instanceof Error ? error.stack : String(error)}\n`)
    )
    kernel.log.error({ error, origin }, 'exiting because of an unexpected error')
    void kernel.logging.close().finally(() => process.exit(UNEXPECTED_EXIT_CODE))
  })
}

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
 *
 * Call it after the plugins are loaded. Once a flag has changed, V8 rejects all cached code, including that of Node's own modules.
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

/** Just below the 16 MiB at which Node.js 20 stops growing each half of the young generation. */
const SEMI_SPACE_BYTES_MAX = 15 * 1024 * 1024

/**
 * Keeps the young generation as small as on Node.js 20, unless `--max-semi-space-size` is given. Node.js 24 lets it grow four times as large,
 * and dead buffers then wait that much longer to be freed. V8 reads that option only at startup, but the growth factor each time it grows.
 */
export function limitYoungGeneration(): void {
  if (/max.semi.space.size/.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)) return
  let currentFactor = 2
  const tune = () => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')
    const bytes = young === undefined ? 0 : young.space_used_size + young.space_available_size
    const factor = bytes < SEMI_SPACE_BYTES_MAX ? 2 : 1
    if (factor !== currentFactor) setFlagsFromString(`--semi-space-growth-factor=${factor}`)
    currentFactor = factor
  }
  setInterval(tune, TUNING_INTERVAL_MS).unref()
}

/** Keeps Node's pool of small buffers at 8 KiB, as on Node.js 20. Whatever retains a small buffer pins its whole pool, and is not charged. */
export function limitBufferPool(): void {
  Buffer.poolSize = 8 * 1024
}

/**
 * Makes V8 optimize hot code five times as early. By default, much of the path of a call waits for tens of thousands of calls, which takes
 * an application that makes one at a time a long while. Call it after startup, whose code is not worth optimizing. Node.js 20 lacks the flag.
 */
export function optimizeEarly(): void {
  if (Number.parseInt(process.versions.node, 10) >= 22)
    setFlagsFromString('--invocation-count-for-turbofan=600')
}

/** The permission bits for users other than the owner and the group. */
export const OTHERS = 0o007

/**
 * Denies other users access to every file that this process creates. Uses the umask, because that also covers files created by native
 * libraries. Group permissions are left as the operator set them, for backups and shared volumes.
 */
export function restrictFilePermissions(): void {
  process.umask(process.umask(OTHERS) | OTHERS)
}
