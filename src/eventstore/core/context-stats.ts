import { type Clock, DurationHistogram, DurationTimer, defaultNumber, RateMeter } from '../../kernel/index.js'

/** Statistics for one kind of operation: rate, latency, error count, and the number in flight. */
export class OperationStats {
  readonly rate: RateMeter
  readonly timer: DurationTimer
  readonly histogram = new DurationHistogram()
  errors = 0
  active = 0

  constructor(
    private readonly clock: Clock,
    windowMs: number
  ) {
    this.rate = new RateMeter(clock)
    this.timer = new DurationTimer(clock, windowMs)
  }

  /** Runs and measures one operation. If it succeeds, adds `countOf(result)` to the rate, or 1 by default. */
  async measure<T>(operation: () => Promise<T>, countOf?: (result: T) => number): Promise<T> {
    const startedMs = this.#start()
    try {
      const result = await operation()
      this.rate.mark(countOf?.(result))
      return result
    } catch (error) {
      this.errors++
      throw error
    } finally {
      this.#finish(startedMs)
    }
  }

  /** Measures one operation whose response is streamed. */
  async *measureStream<T>(chunks: AsyncIterable<T>): AsyncGenerator<T> {
    const startedMs = this.#start()
    this.rate.mark()
    try {
      yield* chunks
    } catch (error) {
      this.errors++
      throw error
    } finally {
      this.#finish(startedMs)
    }
  }

  #start(): number {
    this.active++
    return this.clock.monotonicMs()
  }

  #finish(startedMs: number): void {
    this.active--
    const durationMs = this.clock.monotonicMs() - startedMs
    this.timer.record(durationMs)
    this.histogram.record(durationMs)
  }
}

const WINDOW_DEFAULT_MS = defaultNumber('axoniq.axonserver.metrics-interval')

/** Statistics of the client requests to one context on this node. */
export class ContextStats {
  /** The rate counts events. All other values count transactions. */
  readonly appends: OperationStats
  readonly aggregateReads: OperationStats
  readonly snapshotAppends: OperationStats
  readonly snapshotReads: OperationStats
  /** Latency of looking up an aggregate's highest sequence number. */
  readonly sequenceReads: DurationTimer

  constructor(clock: Clock, windowMs = WINDOW_DEFAULT_MS) {
    this.appends = new OperationStats(clock, windowMs)
    this.aggregateReads = new OperationStats(clock, windowMs)
    this.snapshotAppends = new OperationStats(clock, windowMs)
    this.snapshotReads = new OperationStats(clock, windowMs)
    this.sequenceReads = new DurationTimer(clock, windowMs)
  }
}
