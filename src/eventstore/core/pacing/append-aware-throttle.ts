import { type Clock, Throttle } from '../../../kernel/index.js'

/** Limits the throttled work to 20% of the elapsed time. */
const PAUSE_MS_PER_WORKED_MS = 4
/** Caps each pause. On a busy node, a step is usually slow because it was waiting, so a proportional pause would starve the work. */
const PAUSE_MS_MAX = 20
const RECENT_APPEND_MS = 100

/** The context whose appends take priority over the throttled work. */
export interface ThrottledContext {
  readonly options: { readonly clock: Clock }
  lastToken(): number
}

/**
 * Creates a throttle for background work, whose cost is measured in milliseconds. While the context is receiving appends, the work may use
 * only 20% of the time, which leaves most appends undelayed. Otherwise the work runs at full speed.
 */
export function appendAwareThrottle(context: ThrottledContext, signal?: AbortSignal): Throttle {
  const { clock } = context.options
  let seenToken = Number.POSITIVE_INFINITY
  let appendedAtMs = Number.NEGATIVE_INFINITY
  const costMs = (workedMs: number) => {
    const nowMs = clock.monotonicMs()
    const lastToken = context.lastToken()
    if (lastToken > seenToken) appendedAtMs = nowMs
    seenToken = lastToken
    return nowMs - appendedAtMs < RECENT_APPEND_MS ? workedMs * PAUSE_MS_PER_WORKED_MS : 0
  }
  return new Throttle({ clock, costMs, pauseMsMax: PAUSE_MS_MAX, signal })
}
