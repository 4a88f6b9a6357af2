import {
  AdmissionControl,
  type Clock,
  gauge,
  type Measurement,
  type MetricsSource,
  type Owner,
  type Reservation,
  type SharedResource,
  type Timer
} from '../../../src/kernel/index.js'
import { admit, ServerError } from '../../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'
import type { SearchOptions } from './language/index.js'
import { MemoryMonitor } from './memory-monitor.js'

export interface SearchLimits
  extends EvaluatorLimits,
    Pick<SearchOptions, 'defaultLimit' | 'rowsMax' | 'rowBytesMax'> {
  /** myelin.search.concurrent-max */
  readonly concurrentMax: number
  /** myelin.search.concurrent-per-caller-max */
  readonly concurrentPerCallerMax: number
  /** myelin.search.waiting-rows-max */
  readonly waitingRowsMax: number
  /** axoniq.axonserver.query.timeout */
  readonly timeoutMs: number
}

interface RunningSearch {
  readonly owner: Owner
  end(): void
}

/** Together with the memory monitor, this bounds the memory of one context's processes. */
const CONTEXT_PERCENT_MAX = 50
/** Users tend to run several searches in a row, so one idle evaluator is retained for this long. */
const SPARE_MS = 60_000
/** Each spawn blocks the event loop for milliseconds. These limits stop clients from cancelling and restarting searches in a loop. */
const RESTARTS_PER_SECOND_MAX = { caller: 10, context: 15, node: 40 }

/** Manages a node's searches: takes their slots, assigns evaluators, and collects metrics. */
export class SearchManager implements MetricsSource {
  readonly counts = { started: 0, refused: 0 }
  readonly #running = new Map<RunningSearch, { readonly evaluator: Evaluator; readonly slot: Reservation }>()
  readonly #slots: SharedResource
  #spare: { readonly evaluator: Evaluator; readonly timer: Timer } | undefined
  #isStopped = false
  /** The searches that started a process in this second. */
  #starts = { second: 0, owners: [] as Owner[] }

  constructor(
    readonly limits: SearchLimits,
    readonly clock: Clock,
    admission = new AdmissionControl(),
    private readonly memory = new MemoryMonitor(limits.rssBytesMax)
  ) {
    this.#slots = admission.slots({
      name: 'searches',
      max: limits.concurrentMax,
      property: 'myelin.search.concurrent-max',
      contextPercentMax: CONTEXT_PERCENT_MAX,
      callerLimit: { max: limits.concurrentPerCallerMax, property: 'myelin.search.concurrent-per-caller-max' }
    })
  }

  /** Admits a search and returns its evaluator. Throws AXONIQ-1900 if a limit is reached, and AXONIQ-1500 during shutdown. */
  admit(search: RunningSearch): Evaluator {
    if (this.#isStopped)
      throw new ServerError('AXONIQ-1500', 'This node is shutting down. Run the search on another node')
    const slot = this.#slots.reserve(search.owner)
    try {
      admit(slot, 1)
      const evaluator = this.#takeEvaluator(search.owner)
      this.memory.add(evaluator, search.owner.context)
      this.#running.set(search, { evaluator, slot })
      this.counts.started++
      return evaluator
    } catch (error) {
      slot.close()
      this.counts.refused++
      throw error
    }
  }

  /** Releases a search's evaluator. The evaluator is either retained as the idle spare or killed. */
  release(search: RunningSearch): void {
    const running = this.#running.get(search)
    if (running === undefined) return
    const { evaluator, slot } = running
    this.#running.delete(search)
    slot.close()
    this.memory.remove(evaluator)
    if (evaluator.isReusable && this.#spare === undefined)
      this.#spare = { evaluator, timer: this.clock.after(SPARE_MS, () => this.#takeSpare()?.kill()) }
    else evaluator.kill()
  }

  stop(): void {
    this.#isStopped = true
    for (const search of this.#running.keys()) search.end()
    this.#takeSpare()?.kill()
  }

  *measurements(): Iterable<Measurement> {
    yield gauge('myelin.search.active', 'Searches in progress', this.#running.size)
  }

  #takeEvaluator(owner: Owner): Evaluator {
    const spare = this.#takeSpare()
    if (spare?.isReusable) return spare
    spare?.kill()
    return this.#startEvaluator(owner)
  }

  #startEvaluator(owner: Owner): Evaluator {
    const { context, caller } = owner
    const second = Math.floor(this.clock.monotonicMs() / 1000)
    if (second !== this.#starts.second) this.#starts = { second, owners: [] }
    const scopes = [
      ['caller', (other: Owner) => other.context === context && other.caller === caller],
      ['context', (other: Owner) => other.context === context],
      ['node', () => true]
    ] as const
    for (const [scope, isInScope] of scopes) {
      const running = [...this.#running.keys()].filter(search => isInScope(search.owner)).length
      if (this.#starts.owners.filter(isInScope).length - running >= RESTARTS_PER_SECOND_MAX[scope])
        throw new ServerError(
          'AXONIQ-1900',
          `This ${scope} has reached its rate limit of ${RESTARTS_PER_SECOND_MAX[scope]} new search processes per second. Try again in a second`
        )
    }
    this.#starts.owners.push(owner)
    // Only one start per second is urgent, so that a flood of searches cannot take CPU time from the node.
    return new Evaluator(this.limits, this.clock, this.#starts.owners.length === 1)
  }

  #takeSpare(): Evaluator | undefined {
    const spare = this.#spare
    this.#spare = undefined
    spare?.timer.cancel()
    return spare?.evaluator
  }
}
