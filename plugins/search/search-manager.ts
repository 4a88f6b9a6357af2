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
  /** The caller's identity id. Undefined if access control is disabled, because callers cannot be distinguished then. */
  readonly caller?: string | undefined
  readonly waitingRows: number
  end(): void
}

/** Users tend to run several searches in a row, so one idle evaluator is retained for this long. */
const SPARE_MS = 60_000
/** Each spawn blocks the event loop for milliseconds. This limit stops a client from cancelling and restarting searches in a loop. */
const RESTARTS_PER_SECOND_MAX = 10

/** Manages a node's searches: enforces the concurrency limits, assigns evaluators, and collects metrics. */
export class SearchManager implements MetricsSource {
  readonly counts = { started: 0, refused: 0, failed: 0, events: 0, rows: 0, largestRowBytes: 0 }
  readonly #running = new Map<RunningSearch, Evaluator>()
  #spare: { readonly evaluator: Evaluator; readonly timer: Timer } | undefined
  #isStopped = false
  #starts = { second: 0, count: 0 }

  constructor(
    readonly limits: SearchLimits,
    readonly clock: Clock
  ) {}

  /** Admits a search and returns its evaluator. Throws AXONIQ-1900 if a limit is reached, and AXONIQ-1500 during shutdown. */
  admit(search: RunningSearch): Evaluator {
    const { concurrentMax, concurrentPerCallerMax } = this.limits
    if (this.#isStopped)
      throw new ServerError('AXONIQ-1500', 'This node is shutting down. Run the search on another node')
    if (this.#running.size >= concurrentMax)
      throw this.#reject(
        `This node runs at most ${concurrentMax} concurrent searches. Try again later, or increase myelin.search.concurrent-max`
      )
    const ofCaller = [...this.#running.keys()].filter(({ caller }) => caller === search.caller)
    if (search.caller !== undefined && ofCaller.length >= concurrentPerCallerMax)
      throw this.#reject(
        `This node runs at most ${concurrentPerCallerMax} concurrent searches per caller. Close one of your searches, or increase myelin.search.concurrent-per-caller-max`
      )
    const spare = this.#takeSpare()
    const evaluator = spare?.isReusable ? spare : this.#startEvaluator()
    this.#running.set(search, evaluator)
    this.counts.started++
    return evaluator
  }

  /** Releases a search's evaluator. The evaluator is either retained as the idle spare or killed. */
  release(search: RunningSearch): void {
    const evaluator = this.#running.get(search)
    this.#running.delete(search)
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

  #startEvaluator(): Evaluator {
    const second = Math.floor(this.clock.monotonicMs() / 1000)
    if (second !== this.#starts.second) this.#starts = { second, count: 0 }
    if (++this.#starts.count <= this.#running.size + RESTARTS_PER_SECOND_MAX)
      return new Evaluator(this.limits)
    throw this.#reject('This node has reached its rate limit for new searches. Try again in a second')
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
