import { type Clock, DurationTimer, defaultNumber, RateMeter } from '../../kernel/index.js'

/** Statistics of one kind of operation: how many, how long, how many failed, and how many are running. */
export class OperationStats {
  readonly rate: RateMeter
  readonly timer: DurationTimer
  errors = 0
  active = 0

  constructor(
    private readonly clock: Clock,
    windowMs: number
  ) {
    this.rate = new RateMeter(clock)
    this.timer = new DurationTimer(clock, windowMs)
  }

  /** Measures one operation, which adds `count` to the rate. */
  async watch<T>(operation: () => Promise<T>, count = 1): Promise<T> {
    const beganMs = this.#begin()
    try {
      const result = await operation()
      this.rate.mark(count)
      return result
    } catch (error) {
      this.errors++
      throw error
    } finally {
      this.#end(beganMs)
    }
  }

  /** Measures one operation whose answer comes in pieces. */
  async *watchPieces<T>(pieces: AsyncIterable<T>): AsyncGenerator<T> {
    const beganMs = this.#begin()
    this.rate.mark()
    try {
      yield* pieces
    } catch (error) {
      this.errors++
      throw error
    } finally {
      this.#end(beganMs)
    }
  }

  #begin(): number {
    this.active++
    return this.clock.monotonicMs()
  }

  #end(beganMs: number): void {
    this.active--
    this.timer.record(this.clock.monotonicMs() - beganMs)
  }
}

const WINDOW_DEFAULT_MS = defaultNumber('axoniq.axonserver.metrics-interval')

/** Statistics of client requests for one context on this node. */
export class ContextStats {
  /** The rate counts events; all other values count transactions. */
  readonly appends: OperationStats
  readonly aggregateReads: OperationStats
  readonly snapshotAppends: OperationStats
  readonly snapshotReads: OperationStats
  /** Looking up the highest sequence number of an aggregate. */
  readonly sequenceReads: DurationTimer

  constructor(clock: Clock, windowMs = WINDOW_DEFAULT_MS) {
    this.appends = new OperationStats(clock, windowMs)
    this.aggregateReads = new OperationStats(clock, windowMs)
    this.snapshotAppends = new OperationStats(clock, windowMs)
    this.snapshotReads = new OperationStats(clock, windowMs)
    this.sequenceReads = new DurationTimer(clock, windowMs)
  }
}
