import { type Clock, Semaphore, type Throttle, yieldToEventLoop } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import { appendAwareThrottle, type ThrottledContext } from '../append/append-aware-throttle.js'

/** What steps of a search cost, in units of about 50 ns. Work is counted and not timed, so that simulations repeat exactly. */
export const Cost = { posting: 2, term: 4, event: 30, block: 100, key: 200 } as const

const SLICE_COST = 10_000
/** An append needs several turns of the event loop, and waits for one slice of the long searches in each. */
const LONG_SLICE_COST = 2500
/** Each running search holds blocks of the index, so their number bounds the memory. */
const LONG_SEARCHES_MAX = 8

export interface Caller {
  /** True when nobody waits for the result any more. */
  readonly cancelled: boolean
}

/** Cuts one long task into slices, so that other work runs in between. */
export class Pace {
  #left = SLICE_COST
  #hasPlace = false

  /** With `turns` it shares its time with other searches. Without, it waits for nobody: the log or the index depends on it. */
  constructor(
    private readonly caller: Caller,
    private readonly clock: Clock,
    private readonly turns?: SearchTurns
  ) {}

  /** True while other searches may be waiting for its place: it should `release` soon. */
  get hasPlace(): boolean {
    return this.#hasPlace
  }

  /** Counts work. True: the slice is over, and the task must wait for `pause`. */
  spend(cost: number): boolean {
    this.#left -= cost
    return this.#left <= 0
  }

  /** Throws when the caller is gone. */
  async pause(): Promise<void> {
    const { turns } = this
    if (turns === undefined) return this.rest()
    if (!this.#hasPlace) await turns.enter()
    this.#hasPlace = true
    await turns.next()
    this.#beginSlice(LONG_SLICE_COST)
  }

  /** Like `pause`, but it waits only for the next turn of the event loop, and for no other search. */
  async rest(): Promise<void> {
    await yieldToEventLoop(this.clock)
    this.#beginSlice(SLICE_COST)
  }

  release(): void {
    if (this.#hasPlace) this.turns?.leave()
    this.#hasPlace = false
  }

  #beginSlice(cost: number): void {
    if (this.caller.cancelled) throw new ServerError('AXONIQ-0001', 'The search for events was cancelled')
    this.#left = cost
  }
}

/** Lets the long searches of a context take turns: together they get at most one slice in each turn of the event loop. */
export class SearchTurns {
  slices = 0
  /** Each waiting search belongs to an open call, so the number of calls bounds this queue. */
  readonly #permits = new Semaphore(LONG_SEARCHES_MAX)
  readonly #paused: (() => void)[] = []
  readonly #throttle: Throttle
  /** Since when the search that was resumed last is running. */
  #resumedMs: number | undefined

  constructor(private readonly context: ThrottledContext) {
    this.#throttle = appendAwareThrottle(context)
  }

  get running(): number {
    return LONG_SEARCHES_MAX - this.#permits.available
  }

  get waiting(): number {
    return this.#permits.waiting
  }

  enter(): Promise<void> {
    return this.#permits.acquire()
  }

  leave(): void {
    this.#endSlice()
    this.#permits.release()
  }

  next(): Promise<void> {
    this.#endSlice()
    if (this.#paused.length === 0) this.context.options.clock.defer(() => this.#resumeOne())
    return new Promise(resolve => this.#paused.push(resolve))
  }

  #endSlice(): void {
    if (this.#resumedMs !== undefined)
      this.#throttle.charge(this.context.options.clock.monotonicMs() - this.#resumedMs)
    this.#resumedMs = undefined
  }

  #resumeOne(): void {
    const { clock } = this.context.options
    const pauseMs = this.#throttle.reserve()
    if (pauseMs > 0) {
      clock.after(pauseMs, () => this.#resumeOne())
      return
    }
    this.#resumedMs = clock.monotonicMs()
    this.slices++
    this.#paused.shift()!()
    if (this.#paused.length > 0) clock.defer(() => this.#resumeOne())
  }
}
