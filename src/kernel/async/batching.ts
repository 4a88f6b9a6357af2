import type { Clock } from '../clock.js'
import type { Mutex } from './mutex.js'
import { Throttle } from './throttle.js'

/** A coalesced operation gets at most a tenth of the event loop's time. */
const COOLDOWN_FACTOR = 9
const COOLDOWN_MS_MAX = 250

/**
 * Implements group commit, for work that costs about the same for many items as for one. Returns a function that submits an item. Items
 * are collected while their batch waits for `mutex`. They are then passed in order to one call of `work`, and share its outcome.
 */
export function batched<T, Result = void>(
  mutex: Mutex,
  work: (items: readonly T[]) => Promise<Result>
): (item: T) => Promise<Result> {
  const items: T[] = []
  let next: Promise<Result> | undefined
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
 * Limits the cost of an expensive operation that any client may request, such as running all health checks. Concurrent callers of the
 * returned function share the next run of `work`. Results are never stale, because a caller never joins a run that has already started.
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
