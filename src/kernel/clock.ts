import { token } from './di/token.js'

/** A handle for cancelling a scheduled task. */
export interface Timer {
  cancel(): void
}

/** An injectable source of time and timers. `src/consensus` and `src/eventstore` read time only through this interface. */
export interface Clock {
  /** Returns the wall-clock time in milliseconds since the Unix epoch. It can jump in either direction. */
  now(): number
  /** Returns a monotonic time in milliseconds, from an arbitrary origin. */
  monotonicMs(): number
  /** Runs `task` once after `delayMs`. A pending timer does not keep the process alive. */
  after(delayMs: number, task: () => void): Timer
  /** Runs `task` every `intervalMs` until cancelled. */
  every(intervalMs: number, task: () => void): Timer
  /** Runs `task` after pending I/O callbacks, like `setImmediate`. Deferred tasks run in order and keep the process alive. */
  defer(task: () => void): void
}

export const Clock = token<Clock>('kernel/Clock@1')

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, task) {
    const timer = setTimeout(task, delayMs).unref()
    return { cancel: () => clearTimeout(timer) }
  },
  every(intervalMs, task) {
    const timer = setInterval(task, intervalMs).unref()
    return { cancel: () => clearInterval(timer) }
  },
  defer: task => void setImmediate(task)
}
