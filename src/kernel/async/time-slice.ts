import type { Clock } from '../clock.js'
import { yieldToEventLoop } from './sleep.js'

/** An append needs several iterations of the event loop, and waits for one slice in each. */
const SLICE_MS_MIN = 0.25

/**
 * Tells a long computation when to let the event loop run. Its slices are short while the node has little else to do. On a busy node, each
 * lasts half as long as the wait before it, up to `sliceMsMax`, so that the computation does not starve.
 */
export class TimeSlice {
  #endMs: number

  constructor(
    private readonly clock: Pick<Clock, 'defer' | 'monotonicMs'>,
    private readonly sliceMsMax: number
  ) {
    this.#endMs = clock.monotonicMs() + SLICE_MS_MIN
  }

  get isOver(): boolean {
    return this.clock.monotonicMs() >= this.#endMs
  }

  /** Resolves when the next slice begins. */
  async next(): Promise<void> {
    const startMs = this.clock.monotonicMs()
    await yieldToEventLoop(this.clock)
    const nowMs = this.clock.monotonicMs()
    this.#endMs = nowMs + Math.min(this.sliceMsMax, Math.max(SLICE_MS_MIN, (nowMs - startMs) / 2))
  }
}
