import type { Clock } from '../../src/plugin-api.js'

const SLICE_MS = 10

/** Lets all calls of the plugin together run for one slice in each iteration of the event loop, and take turns. */
export class TimeSlicer {
  /** Undefined until this iteration's slice has begun. */
  #endMs: number | undefined
  readonly #waiting: (() => void)[] = []

  constructor(private readonly clock: Pick<Clock, 'defer' | 'monotonicMs'>) {}

  /** Returns a promise if the caller must wait for its next turn. */
  pause(): Promise<void> | undefined {
    this.#endMs ??= this.#beginSlice()
    return this.clock.monotonicMs() < this.#endMs
      ? undefined
      : new Promise(resolve => this.#waiting.push(resolve))
  }

  #beginSlice(): number {
    this.clock.defer(() => {
      const next = this.#waiting.shift()
      this.#endMs = next && this.#beginSlice()
      next?.()
    })
    return this.clock.monotonicMs() + SLICE_MS
  }
}
