import { Fifo } from '../../../kernel/index.js'
import type { TaskDeferrer } from '../options.js'

/** The component of a group that drives its core. */
export interface StepTask {
  /** Handles input until the deadline `untilMs`. Returns true if input remains. */
  step(untilMs: number): boolean
}

/** The component of a group that drives its state machine. */
export interface ApplyTask {
  /** Applies committed entries until the deadline `untilMs`. Returns true if entries remain. */
  apply(untilMs: number): boolean
}

export interface GroupSchedulerOptions {
  readonly runtime: TaskDeferrer
  readonly now: () => number
  readonly sliceMs: number
  /** Called between stepping and applying. Sends the queued messages, then starts the next write. */
  readonly flush: () => void
}

/**
 * A run gets one extra time slice per `GROUPS_PER_SLICE` waiting groups. Otherwise a busy process would generate ticks and ReadIndex
 * heartbeats faster than its groups could handle them, and the groups would lose their leaders.
 */
const GROUPS_PER_SLICE = 64

const step = (task: StepTask, untilMs: number) => task.step(untilMs)
const apply = (task: ApplyTask, untilMs: number) => task.apply(untilMs)

/**
 * Schedules the groups that have work, round-robin. If the scheduler is idle, new work is handled in the current event loop iteration. When
 * a run exhausts its time budget, the scheduler yields to the event loop so that sockets can be read.
 */
export class GroupScheduler {
  yields = 0
  readonly #dirty = new RunQueue<StepTask>()
  readonly #applying = new RunQueue<ApplyTask>()
  #isScheduled = false
  #isRunning = false
  #isAwaitingInput = false

  constructor(private readonly options: GroupSchedulerOptions) {}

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

  /** Like `wake`, but first lets the event loop read the other sockets that have input, unless other work starts a run earlier. */
  wakeAfterInput(task: StepTask): void {
    this.#dirty.add(task)
    if (this.#isAwaitingInput || this.#isScheduled) return
    this.#isAwaitingInput = true
    this.options.runtime.defer(() => {
      this.#isAwaitingInput = false
      this.run()
    })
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
    // A microtask lets a single run handle all work that arrives in the current tick of the event loop.
    queueMicrotask(() => {
      this.#isScheduled = false
      this.run()
    })
  }

  /** Runs until there is no work left or the time budget is exhausted. Does nothing if a run is in progress or scheduled. */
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
      this.#runRound(this.#dirty, step, untilMs)
      this.options.flush()
      this.#runRound(this.#applying, apply, untilMs)
      if (this.isIdle) return
      if (this.options.now() >= untilMs) {
        this.#yield()
        return
      }
    }
  }

  /**
   * Gives each waiting task one time slice, until the deadline `untilMs`. A task with more work moves behind those that have not had their
   * turn, or it would use up every run before they are reached.
   */
  #runRound<Task extends object>(
    tasks: RunQueue<Task>,
    work: (task: Task, untilMs: number) => boolean,
    untilMs: number
  ): void {
    let turns = tasks.size
    while (tasks.size > 0) {
      const task = tasks.shift()
      if (work(task, this.options.now() + this.options.sliceMs)) tasks.add(task)
      if (--turns === 0 || this.options.now() >= untilMs) return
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

/** A FIFO queue without duplicates. A `Set` would reallocate its table whenever it runs empty, which is several times per entry. */
class RunQueue<Task extends object> {
  readonly #tasks = new Fifo<Task>()
  readonly #isQueued = new WeakMap<Task, boolean>()

  get size(): number {
    return this.#tasks.length
  }

  add(task: Task): void {
    if (this.#isQueued.get(task)) return
    this.#isQueued.set(task, true)
    this.#tasks.push(task)
  }

  /** Removes the first task. The queue must not be empty. */
  shift(): Task {
    const task = this.#tasks.shift()!
    this.#isQueued.set(task, false)
    return task
  }

  delete(task: Task): void {
    for (let left = this.size; left > 0; left--) {
      const next = this.shift()
      if (next !== task) this.add(next)
    }
  }
}
