import type { Clock } from './clock.js'

/** After a round, the work rests this many times as long as the round has blocked the event loop. */
const REST_FACTOR = 9
const REST_MS_MAX = 250

/**
 * For costly work that anybody may ask for, such as all health checks. Callers that ask at about the same time share one round of
 * `work`, so its cost does not grow with their number. No result is stale: a round begins after all its callers have asked.
 * `isSliced`: the work goes on in later turns of the event loop, so the next round waits for its promise.
 */
export function sharedRounds<T>(
  clock: Pick<Clock, 'monotonicMs'>,
  work: () => T | Promise<T>,
  { isSliced = false } = {}
): () => Promise<T> {
  let next: Promise<T> | undefined
  let restedAtMs = Number.NEGATIVE_INFINITY
  let running: Promise<unknown> | undefined
  const restAfter = (beganMs: number) => {
    const endedMs = clock.monotonicMs()
    restedAtMs = endedMs + Math.min((endedMs - beganMs) * REST_FACTOR, REST_MS_MAX)
  }
  const round = async () => {
    if (running !== undefined) await running
    const restMs = restedAtMs - clock.monotonicMs()
    // Not a timer of the clock: that would let the process end while callers wait.
    await new Promise<void>(resolve => (restMs >= 1 ? setTimeout(resolve, restMs) : setImmediate(resolve)))
    next = undefined
    const beganMs = clock.monotonicMs()
    const result = work()
    if (isSliced) running = Promise.allSettled([result]).then(() => restAfter(beganMs))
    else restAfter(beganMs)
    return result
  }
  return () => {
    next ??= round()
    return next
  }
}
