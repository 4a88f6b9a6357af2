import type { VirtualClock } from './virtual-clock.js'

/** Node.js reports unhandled rejections only when its own event loop gets a turn. */
const ACTIONS_PER_TURN = 500

/**
 * Runs the actions of the clock until `isDone` or until none is left. Each action begins when all microtasks of the one before have run:
 * a `nextTick` callback that is queued from a microtask waits for exactly that, and costs far less than an immediate.
 */
export function runActions(clock: VirtualClock, isDone: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let actions = 0
    const afterMicrotasks = () => process.nextTick(step)
    const step = () => {
      const action = isDone() || clock.pending === 0 ? undefined : clock.next(Number.MAX_SAFE_INTEGER)
      if (action === undefined) return void setImmediate(resolve)
      try {
        action()
      } catch (error) {
        return reject(error)
      }
      if (++actions % ACTIONS_PER_TURN === 0) setImmediate(step)
      else void Promise.resolve().then(afterMicrotasks)
    }
    setImmediate(step)
  })
}
