import type {
  EventSelector,
  SelectedRun,
  Selection,
  SelectionRequest
} from '../../../src/eventstore/index.js'
import {
  type Clock,
  counter,
  diagnostic,
  gauge,
  type Measurement,
  type MetricsSource,
  type Timer,
  unlimitedReservation
} from '../../../src/kernel/index.js'
import type { EventRun } from '../../../src/storage/index.js'
import { admit, ServerError } from '../../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'
import { transitBytes } from './evaluator-steps.js'
import { MemoryMonitor } from './memory-monitor.js'
import { type CostClass, type Slot, type StepOwner, StepScheduler } from './step-scheduler.js'

export interface SelectorLimits extends EvaluatorLimits {
  /** axoniq.axonserver.streams.thread-count */
  readonly evaluatorsMax: number
}

/** The conditions under which a step is tried, or tried again. */
interface Attempt {
  readonly costClass: CostClass
  readonly needsNewProcess: boolean
}

const FIRST_ATTEMPT: Attempt = { costClass: 'short', needsNewProcess: false }
/** The CPU time after which a step leaves its class. An evaluator ends a batch much earlier, unless a single event is expensive. */
const SHORT_MS_MAX = 100
const MEDIUM_MS_MAX = 1000
/** Estimated memory of a pending validation and its call, apart from the text of the selection. */
const CHECK_BYTES = 16 * 1024
const NO_EVENTS: EventRun = { firstToken: 0, events: [] }
const PREEMPTED = new ServerError('AXONIQ-0001', 'The evaluation was preempted')

const IDLE_MS = 60_000

/**
 * Evaluates the filters and payload paths of all persistent streams on a node, in a small pool of processes. A step that outgrows its cost
 * class continues in the next class if that has room. Otherwise its process is killed, and it waits there to be run again.
 */
export class PooledEventSelector implements EventSelector, MetricsSource {
  readonly #scheduler: StepScheduler
  readonly #pool: EvaluatorPool
  /** The token range of a batch that exceeded a limit. Its events are evaluated one at a time to isolate the cause. */
  readonly #suspects = new WeakMap<Selection, { readonly from: number; readonly to: number }>()
  readonly #counts = { undecided: 0, preempted: 0 }

  constructor(
    limits: SelectorLimits,
    clock: Clock,
    private readonly memory = new MemoryMonitor(limits.rssBytesMax)
  ) {
    this.#scheduler = new StepScheduler(limits.evaluatorsMax, clock)
    this.#pool = new EvaluatorPool(limits.evaluatorsMax, limits, clock)
  }

  /** A pending validation outlives a cancelled call, so it has a reservation of its own. */
  async check(request: Omit<SelectionRequest, 'signal'>): Promise<void> {
    const memory = request.memory?.fork() ?? unlimitedReservation()
    const evicted = new AbortController()
    memory.onEvict(reason => evicted.abort(new ServerError('AXONIQ-1900', reason)))
    try {
      admit(memory, CHECK_BYTES + 2 * JSON.stringify(request.selection).length)
      await this.select({ ...request, signal: evicted.signal }, async () => NO_EVENTS)
    } finally {
      memory.close()
    }
  }

  async select(request: SelectionRequest, read: () => Promise<EventRun>): Promise<SelectedRun> {
    for (let attempt = FIRST_ATTEMPT; ;) {
      const outcome = await this.#try(request, read, attempt)
      if ('results' in outcome) return outcome
      attempt = outcome
    }
  }

  stop(): void {
    this.#pool.stop()
  }

  *measurements(): Iterable<Measurement> {
    yield diagnostic(
      gauge(
        'myelin.streams.evaluators',
        'Number of processes that evaluate filters and payload paths',
        this.#pool.size
      )
    )
    yield diagnostic(
      counter(
        'myelin.streams.evaluations.preempted',
        'Costly evaluations that were stopped and queued again, to leave processes for other streams',
        this.#counts.preempted
      )
    )
    yield diagnostic(
      counter(
        'myelin.streams.undecided',
        'Events whose evaluation exceeded the time or memory limit',
        this.#counts.undecided
      )
    )
  }

  /** Reads the events only while it holds a slot, so that a waiting stream holds no events in memory. */
  async #try(
    request: SelectionRequest,
    read: () => Promise<EventRun>,
    attempt: Attempt
  ): Promise<SelectedRun | Attempt> {
    const slot = await this.#scheduler.acquire(request, attempt.costClass, request.signal)
    try {
      const run = await read()
      if (run !== NO_EVENTS && run.events.length === 0) return { run, results: [] }
      return await this.#evaluate(request, run, { slot, attempt })
    } finally {
      slot.release()
    }
  }

  async #evaluate(
    request: SelectionRequest,
    run: EventRun,
    { slot, attempt }: { slot: Slot; attempt: Attempt }
  ): Promise<SelectedRun | Attempt> {
    const { selection, signal } = request
    const { firstToken } = run
    const { from = 0, to = 0 } = this.#suspects.get(selection) ?? {}
    const events = from <= firstToken && firstToken < to ? run.events.slice(0, 1) : run.events
    const input = {
      selection,
      firstToken,
      bytes: Buffer.concat(events),
      lengths: events.map(({ length }) => length)
    }
    const evaluator = this.#pool.take(request, { mustBeNew: attempt.needsNewProcess })
    const isProcessNew = evaluator.isUnused
    this.memory.add(evaluator, request.context)
    const memory = request.memory?.fork()
    memory?.charge(transitBytes(input))
    let neededClass: CostClass = slot.costClass === 'long' ? 'long' : 'medium'
    try {
      const results = await evaluator.run('select', input, cpuMs => {
        if (cpuMs <= (slot.costClass === 'short' ? SHORT_MS_MAX : MEDIUM_MS_MAX)) return
        neededClass = slot.costClass === 'short' ? 'medium' : 'long'
        if (signal?.aborted || !slot.promote(neededClass)) evaluator.kill(PREEMPTED)
      })
      return { run, results }
    } catch (error) {
      // AXONIQ-1900 means that several processes were too large together. A context runs its costly steps in turn.
      if (error === PREEMPTED || (error instanceof ServerError && error.code === 'AXONIQ-1900')) {
        this.#counts.preempted++
        return { ...attempt, costClass: neededClass }
      }
      if (!isTooCostly(error)) throw error
      if (events.length > 1) {
        this.#suspects.set(selection, { from: firstToken, to: firstToken + events.length })
        return FIRST_ATTEMPT
      }
      // The memory may have been left behind by other streams, which must not change this stream's result.
      if (error.code === 'AXONIQ-2002' && !isProcessNew)
        return { costClass: slot.costClass, needsNewProcess: true }
      if (events.length === 0) throw error
      this.#counts.undecided++
      return { run, results: ['undecided'] }
    } finally {
      memory?.close()
      this.memory.remove(evaluator)
      this.#pool.put(evaluator, request)
    }
  }
}

/** Returns whether a step exceeded its time or memory limit. Once a selection has been validated, nothing else causes these codes. */
function isTooCostly(error: unknown): error is ServerError {
  return error instanceof ServerError && (error.code === 'AXONIQ-2511' || error.code === 'AXONIQ-2002')
}

/**
 * The processes that evaluate persistent streams. They start on demand, and stop when idle. A caller gets the process that it used last, or
 * else a new one while the pool has room. A caller whose processes keep being killed thus does not use up those of other callers.
 */
class EvaluatorPool {
  readonly #all = new Set<Evaluator>()
  /** The least recently used process comes first. */
  readonly #idle = new Map<Evaluator, { readonly owner: StepOwner; readonly timer: Timer }>()
  #isStopped = false

  constructor(
    private readonly sizeMax: number,
    private readonly limits: EvaluatorLimits,
    private readonly clock: Clock
  ) {}

  get size(): number {
    return this.#all.size
  }

  /** Returns a process for one step. The caller must not take more than `sizeMax` at a time. Throws AXONIQ-1500 after `stop`. */
  take(owner: StepOwner, { mustBeNew }: { mustBeNew: boolean }): Evaluator {
    if (this.#isStopped)
      throw new ServerError('AXONIQ-1500', 'This node is shutting down. Connect to another node')
    for (const evaluator of this.#idle.keys()) if (!evaluator.isReusable) this.#discard(evaluator)
    const idle = this.#chooseIdle(owner)
    if (idle !== undefined && !mustBeNew) {
      this.#removeIdle(idle)
      return idle
    }
    if (idle !== undefined) this.#discard(idle)
    const evaluator = new Evaluator(this.limits, this.clock)
    this.#all.add(evaluator)
    return evaluator
  }

  put(evaluator: Evaluator, owner: StepOwner): void {
    if (!evaluator.isReusable) this.#discard(evaluator)
    else
      this.#idle.set(evaluator, { owner, timer: this.clock.after(IDLE_MS, () => this.#discard(evaluator)) })
  }

  stop(): void {
    this.#isStopped = true
    for (const evaluator of this.#all) this.#discard(evaluator)
  }

  #chooseIdle({ context, caller }: StepOwner): Evaluator | undefined {
    const idle = [...this.#idle]
    const ofContext = idle.filter(([, { owner }]) => owner.context === context)
    const own = ofContext.findLast(([, { owner }]) => owner.caller === caller)
    if (own !== undefined || this.size < this.sizeMax) return own?.[0]
    return (ofContext[0] ?? idle[0])?.[0]
  }

  #removeIdle(evaluator: Evaluator): void {
    this.#idle.get(evaluator)?.timer.cancel()
    this.#idle.delete(evaluator)
  }

  #discard(evaluator: Evaluator): void {
    this.#removeIdle(evaluator)
    this.#all.delete(evaluator)
    evaluator.kill()
  }
}
