import type { Clock, Timer } from '../../../src/kernel/index.js'
import type { VirtualClock } from '../world/virtual-clock.js'

const READ_COST_MS = 0.02
const EPOCH_MS = 1_700_000_000_000

export interface ProcessClockOptions {
  readonly process: {
    readonly world: { readonly clock: VirtualClock }
    later(delay: number, task: () => void): Timer
  }
  /** The speed of the clock relative to true time. */
  readonly rate: number
  readonly readsTakeTime: boolean
}

/** The clock of one incarnation of a process. Its timers are canceled by a crash, and delayed while the process is paused. */
export class ProcessClock implements Clock {
  #lastMs = 0

  constructor(private readonly options: ProcessClockOptions) {}

  now(): number {
    return EPOCH_MS + Math.floor(this.#virtualMs)
  }

  monotonicMs(): number {
    const costMs = this.options.readsTakeTime ? READ_COST_MS : 0
    this.#lastMs = Math.max(this.#virtualMs, this.#lastMs + costMs)
    return this.#lastMs
  }

  /** Advances the clock by the duration of the current task. */
  spend(durationMs: number): void {
    this.#lastMs = this.monotonicMs() + durationMs
  }

  after(delayMs: number, task: () => void): Timer {
    return this.options.process.later(this.#units(delayMs), task)
  }

  every(intervalMs: number, task: () => void): Timer {
    let timer: Timer
    let isCancelled = false
    const next = () => {
      timer = this.after(intervalMs, () => {
        if (!isCancelled) next()
        task()
      })
    }
    next()
    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
      }
    }
  }

  defer(task: () => void): void {
    this.options.process.later(0, task)
  }

  get #virtualMs(): number {
    return this.options.process.world.clock.now * this.options.rate
  }

  #units(delayMs: number): number {
    return Math.max(1, Math.round(Math.min(delayMs, 1e9) / this.options.rate))
  }
}
