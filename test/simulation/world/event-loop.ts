import { InvariantViolation } from './violation.js'
import type { VirtualClock } from './virtual-clock.js'

/** Number of actions between yields to the real event loop. Node.js reports unhandled rejections only when that loop runs. */
const ACTIONS_PER_YIELD = 500
/** A busy loop never lets the virtual time advance, so no timeout would end it. */
const ACTIONS_PER_INSTANT_MAX = 1_000_000

/**
 * Runs the clock's actions until `isDone` returns true or none are left. Each action starts only after all microtasks of the previous one
 * have run: a `nextTick` callback queued from a microtask waits for exactly that, and is far cheaper than `setImmediate`. Rejects if the
 * actions form a busy loop.
 */
export function runActions(clock: VirtualClock, isDone: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let actions = 0
    let instant = { time: clock.now, firstAction: 0 }
    const afterMicrotasks = () => process.nextTick(step)
    const step = () => {
      const action = isDone() || clock.pending === 0 ? undefined : clock.next(Number.MAX_SAFE_INTEGER)
      if (action === undefined) return void setImmediate(resolve)
      if (instant.time !== clock.now) instant = { time: clock.now, firstAction: actions }
      if (actions - instant.firstAction > ACTIONS_PER_INSTANT_MAX)
        return reject(new InvariantViolation('liveness', 'a busy loop keeps the time from advancing'))
      try {
        action()
      } catch (error) {
        return reject(error)
      }
      if (++actions % ACTIONS_PER_YIELD === 0) setImmediate(step)
      else void Promise.resolve().then(afterMicrotasks)
    }
    setImmediate(step)
  })
}
