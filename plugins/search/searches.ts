import {
  type Clock,
  counter,
  gauge,
  type Measurement,
  type MetricsSource,
  type Timer,
  token
} from '../../src/kernel/index.js'
import { ServerError } from '../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'

export interface SearchLimits extends EvaluatorLimits {
  /** myelin.search.concurrent-max */
  readonly concurrentMax: number
  /** myelin.search.concurrent-per-caller-max */
  readonly concurrentPerCallerMax: number
  /** myelin.search.waiting-rows-max */
  readonly waitingRowsMax: number
  /** myelin.search.rows-max */
  readonly rowsMax: number
  /** myelin.search.row-size-max */
  readonly rowBytesMax: number
  /** axoniq.axonserver.query.limit */
  readonly defaultLimit: number
  /** axoniq.axonserver.query.timeout */
  readonly timeoutMs: number
}

interface RunningSearch {
  /** Id of the identity. Undefined without access control, where callers cannot be told apart. */
  readonly caller?: string | undefined
  readonly waitingRows: number
  end(): void
}

/** People search several times in a row, so one evaluator stays for this long. */
const SPARE_MS = 60_000
/** Starting a process blocks the node for milliseconds, and a caller can cancel and repeat a search without end. */
const RESTARTS_PER_SECOND_MAX = 10

/** The searches of a node: admits them, gives each an evaluator, and counts. */
export class Searches implements MetricsSource {
  readonly counts = { started: 0, refused: 0, failed: 0, events: 0, rows: 0, largestRowBytes: 0 }
  readonly #running = new Map<RunningSearch, Evaluator>()
  #spare: { readonly evaluator: Evaluator; readonly timer: Timer } | undefined
  #isStopped = false
  #starts = { second: 0, count: 0 }

  constructor(
    readonly limits: SearchLimits,
    readonly clock: Clock
  ) {}

  /** Throws AXONIQ-1900 if too many searches run. */
  admit(search: RunningSearch): Evaluator {
    const { concurrentMax, concurrentPerCallerMax } = this.limits
    if (this.#isStopped) throw new ServerError('AXONIQ-1500', 'This node is stopping. Search on another one')
    if (this.#running.size >= concurrentMax)
      throw this.#refuse(
        `This node runs at most ${concurrentMax} searches at once. Try again later, or raise myelin.search.concurrent-max`
      )
    const ofCaller = [...this.#running.keys()].filter(({ caller }) => caller === search.caller)
    if (search.caller !== undefined && ofCaller.length >= concurrentPerCallerMax)
      throw this.#refuse(
        `This node runs at most ${concurrentPerCallerMax} searches at once for one caller. End one of yours, or raise myelin.search.concurrent-per-caller-max`
      )
    const spare = this.#takeSpare()
    const evaluator = spare?.isReusable ? spare : this.#startEvaluator()
    this.#running.set(search, evaluator)
    this.counts.started++
    return evaluator
  }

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
    yield gauge('myelin.search.active', 'Searches that run', this.#running.size)
    yield counter('myelin.search.started', 'Searches that were admitted', counts.started)
    yield counter('myelin.search.refused', 'Searches that were refused because too many ran', counts.refused)
    yield counter('myelin.search.failed', 'Searches that ended with an error', counts.failed)
    yield counter('myelin.search.events', 'Events and snapshots that searches have read', counts.events)
    yield counter('myelin.search.rows.sent', 'Rows that searches have sent', counts.rows)
    yield gauge('myelin.search.rows.waiting', 'Rows that wait for their callers', waiting)
    yield gauge(
      'myelin.search.rows.largest',
      'The largest row that was sent',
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
    throw this.#refuse('Too many searches have just begun on this node. Try again in a second')
  }

  #refuse(message: string): ServerError {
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

export const SearchesToken = token<Searches>('search/Searches@1')
