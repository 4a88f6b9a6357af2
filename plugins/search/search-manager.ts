import {
  type Clock,
  counter,
  gauge,
  type Measurement,
  type MetricsSource,
  type Timer,
  token
} from '../../src/kernel/index.js'
import type { SearchOptions } from '../../src/search/index.js'
import { ServerError } from '../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'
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
  readonly context: string
  /** The caller's identity id. Undefined if access control is disabled, because callers cannot be distinguished then. */
  readonly caller?: string | undefined
  readonly waitingRows: number
  end(): void
}

type SearchOwner = Pick<RunningSearch, 'context' | 'caller'>

/** Users tend to run several searches in a row, so one idle evaluator is retained for this long. */
const SPARE_MS = 60_000
/** Each spawn blocks the event loop for milliseconds. These limits stop clients from cancelling and restarting searches in a loop. */
const RESTARTS_PER_SECOND_MAX = { caller: 10, context: 15, node: 40 }

/** Manages a node's searches: enforces the concurrency limits, assigns evaluators, and collects metrics. */
export class SearchManager implements MetricsSource {
  readonly counts = { started: 0, refused: 0, failed: 0, events: 0, rows: 0, largestRowBytes: 0 }
  readonly #running = new Map<RunningSearch, Evaluator>()
  #spare: { readonly evaluator: Evaluator; readonly timer: Timer } | undefined
  #isStopped = false
  /** The searches that started a process in this second. */
  #starts = { second: 0, owners: [] as SearchOwner[] }

  constructor(
    readonly limits: SearchLimits,
    readonly clock: Clock,
    private readonly memory = new MemoryMonitor(limits.rssBytesMax)
  ) {}

  /**
   * Admits a search and returns its evaluator. Throws AXONIQ-1900 if a limit is reached, and AXONIQ-1500 during shutdown. A context
   * gets at most half of the slots, and the last quarter is kept for contexts that have none.
   */
  admit(search: RunningSearch): Evaluator {
    const { concurrentMax, concurrentPerCallerMax } = this.limits
    if (this.#isStopped)
      throw new ServerError('AXONIQ-1500', 'This node is shutting down. Run the search on another node')
    if (this.#running.size >= concurrentMax)
      throw this.#reject(
        `This node runs at most ${concurrentMax} concurrent searches. Try again later, or increase myelin.search.concurrent-max`
      )
    const ofContext = [...this.#running.keys()].filter(({ context }) => context === search.context)
    const free = concurrentMax - this.#running.size
    if (ofContext.length >= concurrentMax / 2 || (ofContext.length > 0 && free <= concurrentMax / 4))
      throw this.#reject(
        `Context ${search.context} already runs ${ofContext.length} searches, which is its share of the ${concurrentMax} that this node allows. Try again later, or increase myelin.search.concurrent-max`
      )
    const ofCaller = [...this.#running.keys()].filter(({ caller }) => caller === search.caller)
    if (search.caller !== undefined && ofCaller.length >= concurrentPerCallerMax)
      throw this.#reject(
        `This node runs at most ${concurrentPerCallerMax} concurrent searches per caller. Close one of your searches, or increase myelin.search.concurrent-per-caller-max`
      )
    const spare = this.#takeSpare()
    if (spare?.isReusable === false) spare.kill()
    const evaluator = spare?.isReusable ? spare : this.#startEvaluator(search)
    this.memory.add(evaluator, search.context)
    this.#running.set(search, evaluator)
    this.counts.started++
    return evaluator
  }

  /** Releases a search's evaluator. The evaluator is either retained as the idle spare or killed. */
  release(search: RunningSearch): void {
    const evaluator = this.#running.get(search)
    this.#running.delete(search)
    if (evaluator !== undefined) this.memory.remove(evaluator)
    if (evaluator?.isReusable && this.#spare === undefined)
      this.#spare = { evaluator, timer: this.clock.after(SPARE_MS, () => this.#takeSpare()?.kill()) }
    else evaluator?.kill()
  }

  stop(): void {
    this.#isStopped = true
    for (const search of this.#running.keys()) search.end()
    this.#takeSpare()?.kill()
  }

  *measurements(): Iterable<Measurement> {
    const { counts } = this
    const waiting = [...this.#running.keys()].reduce((sum, search) => sum + search.waitingRows, 0)
    yield gauge('myelin.search.active', 'Searches in progress', this.#running.size)
    yield counter('myelin.search.started', 'Searches started', counts.started)
    yield counter(
      'myelin.search.refused',
      'Searches rejected because of a concurrency or rate limit',
      counts.refused
    )
    yield counter('myelin.search.failed', 'Searches that failed', counts.failed)
    yield counter('myelin.search.events', 'Events and snapshots read by searches', counts.events)
    yield counter('myelin.search.rows.sent', 'Result rows sent to clients', counts.rows)
    yield gauge('myelin.search.rows.waiting', 'Result rows waiting to be sent to clients', waiting)
    yield gauge(
      'myelin.search.rows.largest',
      'Size of the largest row sent',
      counts.largestRowBytes,
      {},
      'bytes'
    )
  }

  #startEvaluator({ context, caller }: SearchOwner): Evaluator {
    const second = Math.floor(this.clock.monotonicMs() / 1000)
    if (second !== this.#starts.second) this.#starts = { second, owners: [] }
    const scopes = [
      ['caller', (other: SearchOwner) => other.context === context && other.caller === caller],
      ['context', (other: SearchOwner) => other.context === context],
      ['node', () => true]
    ] as const
    for (const [scope, isInScope] of scopes) {
      const running = [...this.#running.keys()].filter(isInScope).length
      if (this.#starts.owners.filter(isInScope).length - running >= RESTARTS_PER_SECOND_MAX[scope])
        throw this.#reject(
          `This ${scope} has reached its rate limit of ${RESTARTS_PER_SECOND_MAX[scope]} new search processes per second. Try again in a second`
        )
    }
    this.#starts.owners.push({ context, caller })
    return new Evaluator(this.limits, this.clock)
  }

  #reject(message: string): ServerError {
    this.counts.refused++
    return new ServerError('AXONIQ-1900', message)
  }

  #takeSpare(): Evaluator | undefined {
    const spare = this.#spare
    this.#spare = undefined
    spare?.timer.cancel()
    return spare?.evaluator
  }
}

export const SearchManagerToken = token<SearchManager>('search/Searches@1')
