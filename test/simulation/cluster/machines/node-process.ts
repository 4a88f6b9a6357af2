import type { Clock, Timer } from '../../../../src/kernel/index.js'
import { ProcessClock } from '../../node/process-clock.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Machine } from './machine.js'

/** The event loop of one server process. Nothing runs in it while it is paused or after it has exited. */
export class NodeProcess {
  readonly world: ClusterWorld
  readonly clock: Clock
  hasEnded = false
  #pauses = 0
  #backlog: (() => void)[] = []

  constructor(readonly machine: Machine) {
    this.world = machine.world
    const drift = this.world.has('drift') ? 0.1 : 0
    const rate = 1 + drift * (2 * this.world.random.next() - 1)
    const timers = new ProcessClock({ process: this, rate, readsTakeTime: false })
    this.clock = {
      now: () => this.world.wallMs + machine.clockOffsetMs,
      monotonicMs: () => timers.monotonicMs(),
      after: (delayMs, task) => timers.after(delayMs, task),
      every: (intervalMs, task) => timers.every(intervalMs, task),
      defer: task => timers.defer(task)
    }
  }

  get isPaused(): boolean {
    return this.#pauses > 0
  }

  later(delayMs: number, task: () => void): Timer {
    let isCancelled = false
    const timer = this.world.clock.after(delayMs, () => {
      if (this.isPaused) this.#backlog.push(() => isCancelled || task())
      else this.run(task)
    })
    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
      }
    }
  }

  /** Runs a task immediately, after the current pause, or never if the process has exited. */
  run(task: () => void): void {
    if (this.hasEnded) return
    if (this.isPaused) this.#backlog.push(task)
    else {
      this.world.hash.add(this.world.clock.now, this.machine.id)
      task()
    }
  }

  /** Pauses the process, and returns a function that resumes it. Queued tasks then run in order, before any that arrive later. */
  pause(): () => void {
    this.#pauses++
    const resume = () => {
      const task = this.#pauses === 1 && !this.hasEnded ? this.#backlog.shift() : undefined
      if (task === undefined) this.#pauses--
      else {
        this.world.clock.after(0, resume)
        task()
      }
    }
    return resume
  }
}
