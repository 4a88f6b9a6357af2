import type { Clock } from './clock.js'
import { DurationWindow } from './duration-window.js'

const THIRDS = 3

/** Tracks the count and total duration of operations, plus their latency distribution over the last `windowMs`. */
export class DurationTimer {
  #count = 0
  #totalMs = 0
  readonly #durations = new DurationWindow()
  #advancedAtMs: number

  constructor(
    private readonly clock: Clock,
    private readonly windowMs: number
  ) {
    this.#advancedAtMs = clock.monotonicMs()
  }

  get count(): number {
    return this.#count
  }

  get totalMs(): number {
    return this.#totalMs
  }

  get durations(): DurationWindow {
    this.#advance()
    return this.#durations
  }

  record(durationMs: number): void {
    this.#advance()
    this.#count++
    this.#totalMs += durationMs
    this.#durations.record(durationMs)
  }

  #advance(): void {
    const thirdMs = this.windowMs / THIRDS
    const passed = Math.floor((this.clock.monotonicMs() - this.#advancedAtMs) / thirdMs)
    this.#advancedAtMs += passed * thirdMs
    for (let third = 0; third < Math.min(passed, THIRDS); third++) this.#durations.advance()
  }
}
