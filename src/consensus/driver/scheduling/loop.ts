import type { Runtime } from '../options.js'

/** The part of a group that drives its core. */
export interface StepTask {
  /** Handles input, at most until the given time. True: input is left. */
  step(untilMs: number): boolean
}

/** The part of a group that drives its state machine. */
export interface ApplyTask {
  /** Applies committed entries, at most until the given time. True: entries are left. */
  apply(untilMs: number): boolean
}

export interface LoopOptions {
  readonly runtime: Runtime
  readonly now: () => number
  readonly sliceMs: number
  /** Called between input and applying: sends messages, then starts the next write. */
  readonly flush: () => void
}

/**
 * A run gets one more slice of time for so many waiting groups. Otherwise a busy process would produce ticks and read heartbeats
 * faster than its groups handle them, and they would lose their leaders.
 */
const GROUPS_PER_SLICE = 64

/**
 * Gives turns to the groups that have work. Work that arrives while the loop is idle is handled in the same turn of the event
 * loop. A run that has used up its time continues in a later turn, so that sockets are read in between.
 */
export class Loop {
  rounds = 0
  yields = 0
  #dirty = new Set<StepTask>()
  #applying = new Set<ApplyTask>()
  #isScheduled = false
  #isRunning = false

  constructor(private readonly options: LoopOptions) {}

  get isIdle(): boolean {
    return this.#dirty.size === 0 && this.#applying.size === 0
  }

  get waiting(): number {
    return this.#dirty.size
  }

  wake(task: StepTask): void {
    this.#dirty.add(task)
    this.schedule()
  }

  wakeApply(task: ApplyTask): void {
    this.#applying.add(task)
    this.schedule()
  }

  forget(step: StepTask, apply: ApplyTask): void {
    this.#dirty.delete(step)
    this.#applying.delete(apply)
  }

  schedule(): void {
    if (this.#isScheduled || this.#isRunning) return
    this.#isScheduled = true
    // One run handles all work that arrives in this turn of the event loop.
    queueMicrotask(() => {
      this.#isScheduled = false
      this.run()
    })
  }

  /** Runs until no work is left or the time is used up. Does nothing if a run is under way or scheduled. */
  run(): void {
    if (this.#isRunning || this.#isScheduled) return
    this.#isRunning = true
    try {
      const slices = 1 + Math.floor((this.#dirty.size + this.#applying.size) / GROUPS_PER_SLICE)
      this.#runUntil(this.options.now() + slices * this.options.sliceMs)
    } finally {
      this.#isRunning = false
    }
  }

  #runUntil(untilMs: number): void {
    for (;;) {
      this.rounds++
      this.#stepAll(untilMs)
      this.options.flush()
      this.#applyAll(untilMs)
      if (this.isIdle) return
      if (this.options.now() >= untilMs) {
        this.#yield()
        return
      }
    }
  }

  /** Each group gets one turn. A group that is woken meanwhile gets its turn in the next round. */
  #stepAll(untilMs: number): void {
    if (this.#dirty.size === 0) return
    const tasks = this.#dirty
    this.#dirty = new Set()
    let isLate = false
    for (const task of tasks) {
      if (isLate) this.#dirty.add(task)
      else {
        if (task.step(this.options.now() + this.options.sliceMs)) this.#dirty.add(task)
        isLate = this.options.now() >= untilMs
      }
    }
  }

  #applyAll(untilMs: number): void {
    if (this.#applying.size === 0) return
    const tasks = this.#applying
    this.#applying = new Set()
    let isLate = false
    for (const task of tasks) {
      if (isLate) this.#applying.add(task)
      else {
        if (task.apply(this.options.now() + this.options.sliceMs)) this.#applying.add(task)
        isLate = this.options.now() >= untilMs
      }
    }
  }

  #yield(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.yields++
    this.options.runtime.defer(() => {
      this.#isScheduled = false
      this.run()
    })
  }
}
