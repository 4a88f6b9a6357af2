import type { Clock } from './clock.js'

/** After a round, the work rests this many times as long as the round has blocked the event loop. */
const REST_FACTOR = 9
const REST_MS_MAX = 250

/**
 * For costly work that anybody may ask for, such as all health checks. Callers that ask at about the same time share one round of
 * `work`, so its cost does not grow with their number. No result is stale: a round begins after all its callers have asked.
 */
export function sharedRounds<T>(
  clock: Pick<Clock, 'monotonicMs'>,
  work: () => T | Promise<T>
): () => Promise<T> {
  let next: Promise<T> | undefined
  let restedAtMs = Number.NEGATIVE_INFINITY
  const round = async () => {
    const restMs = restedAtMs - clock.monotonicMs()
    // Not a timer of the clock: that would let the process end while callers wait.
    await new Promise<void>(resolve => (restMs >= 1 ? setTimeout(resolve, restMs) : setImmediate(resolve)))
    next = undefined
    const beganMs = clock.monotonicMs()
    const result = work()
    const endedMs = clock.monotonicMs()
    restedAtMs = endedMs + Math.min((endedMs - beganMs) * REST_FACTOR, REST_MS_MAX)
    return result
  }
  return () => {
    next ??= round()
    return next
  }
}
