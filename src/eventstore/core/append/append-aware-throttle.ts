import { type Clock, Throttle } from '../../../kernel/index.js'

/** Leaves the work a fifth of the time. */
const PAUSE_MS_PER_WORKED_MS = 4
/** On a busy node, a step takes long because it waits. The work must still make progress there. */
const PAUSE_MS_MAX = 20
const RECENT_APPEND_MS = 100

export interface ThrottledContext {
  readonly options: { readonly clock: Clock }
  lastToken(): number
}

/**
 * Creates a throttle that is charged with milliseconds of work. While the context receives appends, it limits the work to a fifth of the
 * time, so that most appends are not delayed by it. Otherwise the work runs at full speed.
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
