import type { Clock } from '../clock.js'
import type { Mutex } from './mutex.js'
import { Throttle } from './throttle.js'

/** A coalesced operation gets at most a tenth of the event loop's time. */
const COOLDOWN_FACTOR = 9
const COOLDOWN_MS_MAX = 250

/**
 * Group commit, for work that costs about as much for many items as for one. Returns a function that submits an item. All items that
 * arrive while a batch waits for `mutex` are passed to one call of `work`, in order, and share its success or error.
 */
export function batched<T>(
  mutex: Mutex,
  work: (items: readonly T[]) => Promise<void>
): (item: T) => Promise<void> {
  const items: T[] = []
  let next: Promise<void> | undefined
  return item => {
    items.push(item)
    next ??= mutex.run(() => {
      next = undefined
      return work(items.splice(0))
    })
    return next
  }
}

/**
 * Protects an expensive operation that any client may request, such as running all health checks. Returns a function whose callers share
 * the next run of `work`, so more callers cost no more. No result is stale, because a run starts after all the calls that share it.
 *
 * Each run is followed by a cooldown of nine times its duration, at most 250 ms. By default only the synchronous part of `work` is timed,
 * and runs may overlap. With `isSerial`, a run lasts until its promise has settled, and runs never overlap.
 */
export function coalesced<T>(
  clock: Clock,
  work: () => T | Promise<T>,
  { isSerial = false } = {}
): () => Promise<T> {
  const throttle = new Throttle({ clock, costMs: ms => ms * COOLDOWN_FACTOR, pauseMsMax: COOLDOWN_MS_MAX })
  let next: Promise<T> | undefined
  let running: Promise<unknown> | undefined
  let readyAtMs = Number.NEGATIVE_INFINITY
  const startCooldown = (startedMs: number) => {
    const nowMs = clock.monotonicMs()
    throttle.charge(nowMs - startedMs)
    readyAtMs = nowMs + throttle.reserve()
  }
  const run = async () => {
    if (running !== undefined) await running
    const cooldownMs = readyAtMs - clock.monotonicMs()
    // Do not use `sleep`: the timers of a `Clock` would let the process exit while callers are waiting.
    await new Promise<void>(resolve =>
      cooldownMs >= 1 ? setTimeout(resolve, cooldownMs) : setImmediate(resolve)
    )
    next = undefined
    const startedMs = clock.monotonicMs()
    const result = work()
    if (isSerial) running = Promise.allSettled([result]).then(() => startCooldown(startedMs))
    else startCooldown(startedMs)
    return result
  }
  return () => {
    next ??= run()
    return next
  }
}
