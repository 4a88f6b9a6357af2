import {
  type Clock,
  DurationHistogram,
  histogram,
  type Measurement,
  type MetricsSource,
  type Timer
} from '../../../src/kernel/index.js'

const INTERVAL_MS = 50

/** Measures how long the event loop is blocked, by how late a timer fires. Every call on this node waits about that long. */
export class LoopDelay implements MetricsSource {
  readonly #delays = new DurationHistogram()
  #timer: Timer

  constructor(private readonly clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#timer = this.#schedule()
  }

  *measurements(): Iterable<Measurement> {
    yield histogram('myelin.loop.delay', 'Event loop delay: how late a 50 ms timer fires', this.#delays)
  }

  close(): void {
    this.#timer.cancel()
  }

  #schedule(): Timer {
    const dueMs = this.clock.monotonicMs() + INTERVAL_MS
    return this.clock.after(INTERVAL_MS, () => {
      this.#delays.record(Math.max(0, this.clock.monotonicMs() - dueMs))
      this.#timer = this.#schedule()
    })
  }
}
