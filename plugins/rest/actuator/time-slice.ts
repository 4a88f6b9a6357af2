import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'

const SLICE_MS = 5

/** Splits a long computation into slices of about 5 ms, so that it delays neither heartbeats nor the calls of clients. */
export class TimeSlice {
  #endMs = systemClock.monotonicMs() + SLICE_MS

  get isOver(): boolean {
    return systemClock.monotonicMs() >= this.#endMs
  }

  /** Lets the event loop run, and starts the next slice. */
  async next(): Promise<void> {
    await yieldToEventLoop(systemClock)
    this.#endMs = systemClock.monotonicMs() + SLICE_MS
  }

  /** Calls `visit` with each item, in as many slices as that takes. */
  async forEach<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> {
    for (const item of items) {
      visit(item)
      if (this.isOver) await this.next()
    }
  }
}
