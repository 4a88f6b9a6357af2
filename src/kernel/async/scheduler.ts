import type { Owner } from '../admission/account.js'
import { type Clock, systemClock } from '../clock.js'
import { type Token, token } from '../di/token.js'
import { gauge, type Measurement } from '../measurements.js'

/** The time that scheduled work gets in one iteration of the event loop. */
const BUDGET_MS = 10
/** A queue keeps its turn for this long. With one task per turn, cheap tasks would be paced by the costliest. */
export const TURN_MS = 2
/** For how long new input still gets a turn once the budget is spent. Thousands of such turns would add up to seconds. */
const GRACE_MS = 40
/** A job lets the other tasks of its owner run after this many steps. */
const STEPS_PER_TASK_MAX = 500
const NO_CALLER = ''

/** Whose turn a task waits for. It has a `client` if the task serves a connection, and none if it is a hook or a job. */
export type CallerOwner = Omit<Owner, 'client'> & Partial<Owner>

/** A string stands for the server's own work. It names a context, or in angle brackets some work that belongs to none. */
export type TaskOwner = string | CallerOwner

type Task = () => void

/** Each context has two queues; see `queueOf`. */
interface Queue {
  /** The waiting tasks by caller, with the next caller first. */
  readonly callers: Map<string, Set<Task>>
  /** By how much the queue has overrun its turns. It skips turns until it has made up for that. */
  debtMs: number
}

/**
 * Shares the main thread between clients (ADR 52). Work runs at once while the iteration of the event loop has time left. Otherwise it waits,
 * and the contexts take turns, as do the callers within each. Raft and timers do not pass through here, so they never wait for a turn.
 *
 * The budget is a deadline, which the first work of an iteration sets. It therefore also covers whatever that work does after an `await`.
 * The queues are not bounded here: each task must belong to something that admission control counts, such as a call or a connection.
 */
export class Scheduler {
  /** The queues that have waiting tasks, with the next one first. */
  readonly #queues = new Map<string, Queue>()
  /** The queue in which each identified caller has last waited; see `#queueOf`. Cleared whenever no task is waiting. */
  readonly #lastQueues = new Map<string, string>()
  #waiting = 0
  /** Whether this iteration has a deadline yet. If so, `#runWaiting` is due or running. */
  #hasBegun = false
  /** The end of the current turn, or else of the budget. */
  #untilMs = 0
  #graceUntilMs: number | undefined
  /** Whether waiting tasks are running. Input that they read must not extend their turn. */
  #isInTurn = false
  #uncountedInputMs = 0
  /** See `mayStart`. */
  #isStarting = false
  /** See `mayFinish`. */
  #hasOverrun = false

  constructor(private readonly clock: Pick<Clock, 'defer' | 'monotonicMs'>) {}

  /** The number of tasks that are waiting for their turn. */
  get waiting(): number {
    return this.#waiting
  }

  /**
   * Whether work must wait for `nextTurn`. Do not `await` anything else between this check and the work: all calls that resume together
   * would pass the check before the first of them has used any time.
   */
  get isSpent(): boolean {
    const nowMs = this.clock.monotonicMs()
    this.#begin(nowMs)
    return nowMs >= this.#untilMs
  }

  /** Resolves at the owner's next turn, for one waiter at a time. If `signal` is aborted, leaves the queue and rejects with its reason. */
  nextTurn(owner: TaskOwner, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const onAbort = () => {
        this.cancel(owner, task)
        reject(signal?.reason)
      }
      const task = () => {
        signal?.removeEventListener('abort', onAbort)
        resolve()
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      this.enqueue(owner, task)
    })
  }

  /** Runs `task` now, or in turn if the time is spent or its owner has tasks waiting. The task must not throw. */
  run(owner: TaskOwner, task: Task): void {
    if (this.isSpent || this.#tasksOf(owner)?.size) this.enqueue(owner, task)
    else task()
  }

  /** Like `run`, for input that has just arrived. It may still run for `GRACE_MS` after the budget is spent. */
  runInput(owner: TaskOwner, task: Task): void {
    const isLate = () => this.isSpent && this.inputAllowanceMs(this.clock.monotonicMs()) === 0
    if (this.#tasksOf(owner)?.size || isLate()) this.enqueue(owner, task)
    else task()
  }

  /** Like `run`, but never runs the task before returning. A task that is waiting already keeps its position, and runs once. */
  enqueue(owner: TaskOwner, task: Task): void {
    this.#begin(this.clock.monotonicMs())
    const name = this.#queueOf(owner)
    if (isIdentifiedClient(owner)) this.#lastQueues.set(owner.caller, name)
    const queue = this.#queues.get(name) ?? { callers: new Map(), debtMs: 0 }
    const tasks = queue.callers.get(callerOf(owner)) ?? new Set()
    if (!tasks.has(task)) this.#waiting++
    queue.callers.set(callerOf(owner), tasks.add(task))
    this.#queues.set(name, queue)
  }

  /** Removes a task from the queue, if it is waiting. */
  cancel(owner: TaskOwner, task: Task): void {
    const tasks = this.#tasksOf(owner)
    if (tasks?.delete(task)) this.#waiting--
    if (tasks?.size === 0) this.#queues.get(this.#queueOf(owner))!.callers.delete(callerOf(owner))
  }

  /** Like `run`, for a task that has a result or may throw. By default, it belongs to work that serves all contexts. */
  call<T>(task: () => T | PromiseLike<T>, owner: TaskOwner = '<shared>'): Promise<T> {
    return new Promise((resolve, reject) =>
      this.run(owner, () => {
        try {
          resolve(task())
        } catch (error) {
          reject(error)
        }
      })
    )
  }

  /**
   * Returns a function that starts a job, unless it is already running. The job calls `step` until it returns false, because nothing is
   * left to do or the receiver has signalled backpressure. A step must be short, and must not throw.
   */
  job(owner: TaskOwner, step: () => boolean): () => void {
    let isRunning = false
    const task = () => {
      for (let steps = 1; step(); steps++)
        if (steps === STEPS_PER_TASK_MAX || this.isSpent) return this.enqueue(owner, task)
      isRunning = false
    }
    return () => {
      if (isRunning) return
      isRunning = true
      this.run(owner, task)
    }
  }

  /** Calls the synchronous `visit` for each item, in as many turns as that takes. Stops and rejects at the first error. */
  forEach<T>(owner: TaskOwner, items: Iterable<T>, visit: (item: T) => void = () => {}): Promise<void> {
    return new Promise((resolve, reject) => {
      const steps = visitEach(items, visit)
      this.job(owner, () => {
        try {
          const { done } = steps.next()
          if (done) resolve()
          return !done
        } catch (error) {
          reject(error)
          return false
        }
      })()
    })
  }

  /** Whether a function that does its work in microtasks may start now. Its cost shows only once they have run, so one starts at a time. */
  mayStart(): boolean {
    if (this.#isStarting || this.isSpent) return false
    this.#isStarting = true
    afterMicrotasks(() => {
      this.#isStarting = false
    })
    return true
  }

  /**
   * Whether a result may be encoded and sent now. One result after each task may overrun the deadline. Otherwise, a costly task would always
   * leave its result waiting behind further such tasks, and the results would pile up before they are charged to anyone.
   */
  mayFinish(): boolean {
    if (!this.isSpent) return true
    if (this.#hasOverrun) return false
    this.#hasOverrun = true
    return true
  }

  /**
   * Returns how long a connection may work on input that has just arrived, or 0 if the input must wait. Once the budget is spent, it still gets
   * one turn, so that light clients do not wait for heavy ones. Report the time with `recordInput`. Neither method reads the clock.
   */
  inputAllowanceMs(nowMs: number): number {
    if (!this.#hasBegun) return BUDGET_MS
    const leftMs = this.#untilMs - nowMs
    if (leftMs >= TURN_MS || this.#isInTurn) return Math.max(0, leftMs)
    this.#graceUntilMs ??= nowMs + GRACE_MS
    if (nowMs >= this.#graceUntilMs) return 0
    this.#untilMs = nowMs + TURN_MS
    return TURN_MS
  }

  /** Input is added up to a millisecond before it sets the deadline, so that a small call does not pay for scheduling the next iteration. */
  recordInput(startMs: number, endMs: number): void {
    if (this.#hasBegun) return
    this.#uncountedInputMs += endMs - startMs
    if (this.#uncountedInputMs >= 1) this.#begin(endMs - this.#uncountedInputMs)
  }

  /**
   * Runs the waiting tasks that belong to no caller now, including the remaining steps of jobs. It is meant for shutting down. The tasks of
   * callers keep waiting: they can take any time, and the node may still be a leader.
   */
  flush(): void {
    const untilMs = this.#untilMs
    this.#untilMs = Number.POSITIVE_INFINITY
    for (let hasRun = true; hasRun;) {
      hasRun = false
      for (const { callers } of this.#queues.values()) {
        const tasks = callers.get(NO_CALLER) ?? new Set()
        hasRun ||= tasks.size > 0
        for (const task of tasks) this.#execute(tasks, task)
      }
    }
    this.#untilMs = untilMs
  }

  *measurements(): Iterable<Measurement> {
    yield gauge('myelin.scheduler.waiting', 'Tasks waiting for their turn on the main thread', this.#waiting)
  }

  #begin(startMs: number): void {
    if (this.#hasBegun) return
    this.#hasBegun = true
    this.#hasOverrun = false
    this.#uncountedInputMs = 0
    this.#awaitNextIteration(startMs + BUDGET_MS)
  }

  #awaitNextIteration(untilMs: number): void {
    this.#untilMs = untilMs
    this.#graceUntilMs = undefined
    this.clock.defer(() => {
      if (this.#queues.size > 0) void this.#runWaiting()
      else this.#hasBegun = false
    })
  }

  /** Gives a new budget to the waiting tasks, by deficit round robin. What they leave of it goes to the work that arrives next. */
  async #runWaiting(): Promise<void> {
    const endMs = this.clock.monotonicMs() + BUDGET_MS
    this.#isInTurn = true
    // An entry that is set again moves to the end, where this loop visits it again.
    for (const [name, queue] of this.#queues) {
      const startMs = this.clock.monotonicMs()
      if (startMs >= endMs) break
      this.#untilMs = startMs + TURN_MS - queue.debtMs
      if (queue.debtMs < TURN_MS) await this.#takeTurn(queue)
      queue.debtMs = Math.max(0, this.clock.monotonicMs() - this.#untilMs)
      this.#queues.delete(name)
      if (queue.callers.size > 0) this.#queues.set(name, queue)
    }
    if (this.#queues.size === 0) this.#lastQueues.clear()
    this.#isInTurn = false
    this.#awaitNextIteration(endMs)
  }

  /** Runs at least one task. The caller who is being served when the turn ends goes to the back. */
  async #takeTurn({ callers }: Queue): Promise<void> {
    for (const [caller, tasks] of callers) {
      for (const task of tasks) {
        this.#execute(tasks, task)
        await new Promise<void>(afterMicrotasks)
        if (this.isSpent) break
      }
      // The caller has a new queue if its tasks were cancelled meanwhile.
      const rest = callers.get(caller)
      callers.delete(caller)
      if (rest?.size) callers.set(caller, rest)
      if (this.isSpent) return
    }
  }

  #execute(tasks: Set<Task>, task: Task): void {
    tasks.delete(task)
    this.#waiting--
    this.#hasOverrun = false
    task()
  }

  #tasksOf(owner: TaskOwner): Set<Task> | undefined {
    return this.#queues.get(this.#queueOf(owner))?.callers.get(callerOf(owner))
  }

  /** The connections of an identified caller wait in one queue at a time. Otherwise each of its contexts would give it another turn. */
  #queueOf(owner: TaskOwner): string {
    const last = isIdentifiedClient(owner) ? this.#lastQueues.get(owner.caller) : undefined
    return last !== undefined && this.#queues.get(last)?.callers.has(callerOf(owner)) ? last : queueOf(owner)
  }
}

/**
 * A context's connections share one queue, and its jobs and hooks another. These finish what the connections have started, so they would fall
 * ever further behind if they got one turn for each round of all connections.
 */
function queueOf(owner: TaskOwner): string {
  if (typeof owner === 'string') return `jobs of ${owner}`
  return owner.client === undefined ? `jobs of ${owner.context}` : owner.context
}

function isIdentifiedClient(owner: TaskOwner): owner is Owner {
  return typeof owner !== 'string' && owner.isIdentified === true && owner.client !== undefined
}

const callerOf = (owner: TaskOwner) => (typeof owner === 'string' ? NO_CALLER : owner.caller)

/** Visits one item in each step. `for…of` closes the iterator if `visit` throws. */
function* visitEach<T>(items: Iterable<T>, visit: (item: T) => void): Generator<void> {
  for (const item of items) yield visit(item)
}

/** Calls `task` once no microtask is left, and before the event loop continues. */
function afterMicrotasks(task: Task): void {
  queueMicrotask(() => process.nextTick(task))
}

/** The scheduler of this thread. Only code that runs on another clock, such as a test or the simulator, creates its own. */
export const systemScheduler = new Scheduler(systemClock)

export const SchedulerToken = token<Scheduler>('kernel/Scheduler@1')

/** The scheduler as a third-party plugin sees it. Its tasks must name a caller, so that they cannot delay a shutdown. */
export interface PluginScheduler extends Pick<Scheduler, 'isSpent'> {
  /** Resolves at the owner's next turn. If `signal` is aborted first, rejects with its reason. */
  nextTurn(owner: CallerOwner, signal?: AbortSignal): Promise<void>
  /** Calls the synchronous `visit` for each item, in as many turns as that takes. Stops and rejects at the first error. */
  forEach<T>(owner: CallerOwner, items: Iterable<T>, visit?: (item: T) => void): Promise<void>
}

export const PluginScheduler = SchedulerToken as Token<PluginScheduler>
