import type { EventSelector } from '../../src/eventstore/index.js'
import {
  type Clock,
  counter,
  gauge,
  type Measurement,
  type MetricsSource,
  Semaphore,
  type Timer,
  token
} from '../../src/kernel/index.js'
import type { Selection, SelectionResult } from '../../src/search/index.js'
import type { EventRun } from '../../src/storage/index.js'
import { ServerError } from '../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'

export interface SelectorLimits extends EvaluatorLimits {
  /** axoniq.axonserver.streams.thread-count */
  readonly evaluatorsMax: number
}

const IDLE_MS = 60_000
/** A stream is marked as slow if one of its steps takes this long. Steps normally stop much earlier, unless a single event is expensive. */
const SLOW_STEP_MS = 1000
const CHECKS_MAX = 1000

/** Evaluates the filters and payload paths of all persistent streams on a node, in a small pool of processes that start on demand. */
export class PooledEventSelector implements EventSelector, MetricsSource {
  readonly #slots: Semaphore
  /** A stream whose last step was slow must acquire this semaphore first, so that all slow streams together use at most one evaluator. */
  readonly #slowLane = new Semaphore(1)
  readonly #slow = new WeakSet<Selection>()
  /** The token range of a batch that exceeded a limit. Its events are evaluated one at a time to isolate the cause. */
  readonly #suspects = new WeakMap<Selection, { readonly from: number; readonly to: number }>()
  readonly #evaluators = new Set<Evaluator>()
  #idle: { readonly evaluator: Evaluator; readonly timer: Timer }[] = []
  #checks = 0
  #undecided = 0
  #isStopped = false

  constructor(
    private readonly limits: SelectorLimits,
    private readonly clock: Clock
  ) {
    this.#slots = new Semaphore(limits.evaluatorsMax)
  }

  async select(selection: Selection, run: EventRun): Promise<readonly (SelectionResult | 'undecided')[]> {
    if (run.events.length === 0) return this.#check(selection, run)
    const { firstToken } = run
    const { from = 0, to = 0 } = this.#suspects.get(selection) ?? {}
    const events = from <= firstToken && firstToken < to ? run.events.slice(0, 1) : run.events
    const step = () => this.#slots.run(() => this.#step(selection, { firstToken, events }))
    try {
      return await (this.#slow.has(selection) ? this.#slowLane.run(step) : step())
    } catch (error) {
      if (!isTooCostly(error)) throw error
      if (events.length > 1) {
        this.#suspects.set(selection, { from: firstToken, to: firstToken + events.length })
        return this.select(selection, run)
      }
      this.#undecided++
      return ['undecided']
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const evaluator of this.#evaluators) this.#discard(evaluator)
  }

  *measurements(): Iterable<Measurement> {
    const waiting = this.#slots.waiting + this.#slowLane.waiting
    yield gauge(
      'myelin.streams.evaluators',
      'Number of processes that evaluate filters and payload paths',
      this.#evaluators.size
    )
    yield gauge(
      'myelin.streams.evaluations.waiting',
      'Persistent streams waiting for an evaluator process',
      waiting
    )
    yield counter(
      'myelin.streams.undecided',
      'Events whose evaluation exceeded the time or memory limit',
      this.#undecided
    )
  }

  /** Validates a new stream's selection. Pending validations need their own limit, because clients can create any number of streams. */
  async #check(selection: Selection, run: EventRun): Promise<readonly SelectionResult[]> {
    if (this.#checks >= CHECKS_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `${CHECKS_MAX} new persistent streams are already waiting for filter validation. Try again later`
      )
    this.#checks++
    return this.#slots.run(() => this.#step(selection, run)).finally(() => this.#checks--)
  }

  async #step(selection: Selection, { firstToken, events }: EventRun): Promise<readonly SelectionResult[]> {
    const evaluator = this.#take()
    const startMs = this.clock.monotonicMs()
    try {
      const lengths = events.map(event => event.length)
      return await evaluator.run('select', { selection, firstToken, bytes: Buffer.concat(events), lengths })
    } finally {
      if (this.clock.monotonicMs() - startMs < SLOW_STEP_MS) this.#slow.delete(selection)
      else this.#slow.add(selection)
      if (!evaluator.isReusable) this.#discard(evaluator)
      else this.#idle.push({ evaluator, timer: this.clock.after(IDLE_MS, () => this.#discard(evaluator)) })
    }
  }

  #take(): Evaluator {
    if (this.#isStopped)
      throw new ServerError('AXONIQ-1500', 'This node is shutting down. Connect to another node')
    for (const { evaluator } of this.#idle) if (!evaluator.isReusable) this.#discard(evaluator)
    const idle = this.#idle.pop()
    idle?.timer.cancel()
    const evaluator = idle?.evaluator ?? new Evaluator(this.limits)
    this.#evaluators.add(evaluator)
    return evaluator
  }

  #discard(evaluator: Evaluator): void {
    this.#idle.find(idle => idle.evaluator === evaluator)?.timer.cancel()
    this.#idle = this.#idle.filter(idle => idle.evaluator !== evaluator)
    this.#evaluators.delete(evaluator)
    evaluator.kill()
  }
}

/** Returns whether a step exceeded its time or memory limit. The selection is already validated, so nothing else causes these codes. */
function isTooCostly(error: unknown): boolean {
  return error instanceof ServerError && (error.code === 'AXONIQ-2511' || error.code === 'AXONIQ-2002')
}

export const PooledEventSelectorToken = token<PooledEventSelector>('search/StreamSelector@1')
