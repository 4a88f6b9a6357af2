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
import type { Selection, Verdict } from '../../src/search/index.js'
import type { EventRun } from '../../src/storage/index.js'
import { ServerError } from '../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'

export interface SelectorLimits extends EvaluatorLimits {
  /** axoniq.axonserver.streams.thread-count */
  readonly evaluatorsMax: number
}

const IDLE_MS = 60_000
/** A step ends by itself much earlier, unless a single event takes long. */
const SLOW_STEP_MS = 1000
const CHECKS_MAX = 1000

/** Evaluates the filters and payload paths of all persistent streams of a node, in a few processes that start when they are needed. */
export class StreamSelector implements EventSelector, MetricsSource {
  readonly #slots: Semaphore
  /** Streams whose last step was slow take turns here first, so that together they occupy only one evaluator. */
  readonly #slowLane = new Semaphore(1)
  readonly #slow = new WeakSet<Selection>()
  /** Tokens of a run that was too costly. Its events are evaluated one by one, to find the cause. */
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

  async select(selection: Selection, run: EventRun): Promise<readonly (Verdict | 'undecided')[]> {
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
    for (const evaluator of this.#evaluators) this.#dismiss(evaluator)
  }

  *measurements(): Iterable<Measurement> {
    const waiting = this.#slots.waiting + this.#slowLane.waiting
    yield gauge(
      'myelin.streams.evaluators',
      'Processes that evaluate filters and payload paths',
      this.#evaluators.size
    )
    yield gauge(
      'myelin.streams.evaluations.waiting',
      'Persistent streams that wait for such a process',
      waiting
    )
    yield counter('myelin.streams.undecided', 'Events that were too costly to evaluate', this.#undecided)
  }

  /** A stream has one step at a time, but any number of callers may ask for a new stream. */
  async #check(selection: Selection, run: EventRun): Promise<readonly Verdict[]> {
    if (this.#checks >= CHECKS_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `The filters of ${CHECKS_MAX} new persistent streams wait to be checked. Try again later`
      )
    this.#checks++
    return this.#slots.run(() => this.#step(selection, run)).finally(() => this.#checks--)
  }

  async #step(selection: Selection, { firstToken, events }: EventRun): Promise<readonly Verdict[]> {
    const evaluator = this.#take()
    const beganMs = this.clock.monotonicMs()
    try {
      const lengths = events.map(event => event.length)
      return await evaluator.ask('select', { selection, firstToken, bytes: Buffer.concat(events), lengths })
    } finally {
      if (this.clock.monotonicMs() - beganMs < SLOW_STEP_MS) this.#slow.delete(selection)
      else this.#slow.add(selection)
      if (!evaluator.isReusable) this.#dismiss(evaluator)
      else this.#idle.push({ evaluator, timer: this.clock.after(IDLE_MS, () => this.#dismiss(evaluator)) })
    }
  }

  #take(): Evaluator {
    if (this.#isStopped) throw new ServerError('AXONIQ-1500', 'This node is stopping. Connect to another one')
    for (const { evaluator } of this.#idle) if (!evaluator.isReusable) this.#dismiss(evaluator)
    const idle = this.#idle.pop()
    idle?.timer.cancel()
    const evaluator = idle?.evaluator ?? new Evaluator(this.limits)
    this.#evaluators.add(evaluator)
    return evaluator
  }

  #dismiss(evaluator: Evaluator): void {
    this.#idle.find(idle => idle.evaluator === evaluator)?.timer.cancel()
    this.#idle = this.#idle.filter(idle => idle.evaluator !== evaluator)
    this.#evaluators.delete(evaluator)
    evaluator.kill()
  }
}

/** The selection was checked when its stream was created, so these codes mean the limits of time and memory. */
function isTooCostly(error: unknown): boolean {
  return error instanceof ServerError && (error.code === 'AXONIQ-2511' || error.code === 'AXONIQ-2002')
}

export const StreamSelectorToken = token<StreamSelector>('search/StreamSelector@1')
