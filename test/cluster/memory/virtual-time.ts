import type { Clock, Timer } from '../../../src/kernel/index.js'
import { VirtualClock } from '../../simulation/world/virtual-clock.js'

const EPOCH_MS = 1_800_000_000_000
/** While the test waits for something else, virtual time advances by `STEP_MS` every `REAL_STEP_MS`. */
const STEP_MS = 25
const REAL_STEP_MS = 5

/**
 * Runs the simulator's clock in the background of a test. Time advances only after everything that is due has run, so a busy machine cannot
 * cause timeouts or elections. It runs at full speed during `sleep`, and otherwise slowly enough for real work, such as hashing a
 * password, to finish before its virtual deadline.
 */
class VirtualTime implements Clock {
  readonly #clock = new VirtualClock()
  /** Actions that are due up to this time may run. */
  #horizonMs = 0
  #isRunning = false

  constructor() {
    setInterval(() => this.#isRunning || this.#runUntil(this.#clock.now + STEP_MS), REAL_STEP_MS).unref()
  }

  now(): number {
    return EPOCH_MS + Math.floor(this.#clock.now)
  }

  monotonicMs(): number {
    return this.#clock.now
  }

  after(delayMs: number, task: () => void): Timer {
    return this.#clock.after(Math.max(1, delayMs), task)
  }

  every(intervalMs: number, task: () => void): Timer {
    const repeat = () => {
      timer = this.after(intervalMs, repeat)
      task()
    }
    let timer = this.after(intervalMs, repeat)
    return { cancel: () => timer.cancel() }
  }

  defer(task: () => void): void {
    this.#clock.after(0, task)
    this.#runUntil(this.#clock.now)
  }

  /** Returns the clock of a process. As in the simulator, its timers do not fire once it has ended. */
  clockOf(process: { readonly hasEnded: boolean }): Clock {
    const whileRunning = (task: () => void) => () => process.hasEnded || task()
    return {
      now: () => this.now(),
      monotonicMs: () => this.monotonicMs(),
      after: (delayMs, task) => this.after(delayMs, whileRunning(task)),
      every: (intervalMs, task) => {
        const timer = this.every(intervalMs, () => (process.hasEnded ? timer.cancel() : task()))
        return timer
      },
      defer: task => this.defer(whileRunning(task))
    }
  }

  sleep(durationMs: number): Promise<void> {
    this.#runUntil(this.#clock.now + durationMs)
    return new Promise(resolve => this.#clock.after(durationMs, resolve))
  }

  #runUntil(timeMs: number): void {
    this.#horizonMs = Math.max(this.#horizonMs, timeMs)
    if (!this.#isRunning) setImmediate(() => this.#step())
    this.#isRunning = true
  }

  /** Runs one action per event loop tick, so that its microtasks finish before the next action starts. */
  #step(): void {
    const action = this.#clock.next(this.#horizonMs)
    this.#isRunning = action !== undefined
    if (action === undefined) return
    setImmediate(() => this.#step())
    action()
  }
}

/** The clock that all nodes in a test file share. */
export const virtualTime = new VirtualTime()
