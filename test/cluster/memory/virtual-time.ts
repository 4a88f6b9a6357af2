import type { Clock, Timer } from '../../../src/kernel/index.js'
import { VirtualClock } from '../../simulation/world/virtual-clock.js'

const EPOCH_MS = 1_800_000_000_000
/** While the test waits for something else, virtual time advances by this much in the same real time. */
const PACE_MS = 5

/**
 * The simulator's clock, running by itself beside a test. Time advances only when everything that is due has run, so a busy machine
 * causes no timeout and no election. It runs at full speed during `sleep`, and otherwise no faster than real time.
 */
class VirtualTime implements Clock {
  readonly #clock = new VirtualClock()
  /** Actions up to this time may run. */
  #horizonMs = 0
  #isRunning = false

  constructor() {
    setInterval(() => this.#isRunning || this.#runUntil(this.#clock.now + PACE_MS), PACE_MS).unref()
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

  sleep(durationMs: number): Promise<void> {
    this.#runUntil(this.#clock.now + durationMs)
    return new Promise(resolve => this.#clock.after(durationMs, resolve))
  }

  #runUntil(timeMs: number): void {
    this.#horizonMs = Math.max(this.#horizonMs, timeMs)
    if (!this.#isRunning) setImmediate(() => this.#step())
    this.#isRunning = true
  }

  /** One action in each turn of the event loop, so that its microtasks end before the next one. */
  #step(): void {
    const action = this.#clock.next(this.#horizonMs)
    this.#isRunning = action !== undefined
    if (action === undefined) return
    setImmediate(() => this.#step())
    action()
  }
}

/** One for the whole test file. */
export const virtualTime = new VirtualTime()
