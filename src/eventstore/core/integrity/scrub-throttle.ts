import type { Clock, Timer } from '../../../kernel/index.js'

/** Timers are no finer than this, so shorter pauses are collected. */
const PAUSE_MS_MIN = 1

/** Thrown into a pass that is to end. */
class ScrubCancelled extends Error {}

/** Limits the bytes per second of one pass. The time of the work itself comes on top, so a busy disk or CPU slows the pass further. */
export class ScrubThrottle {
  #owedMs = 0
  #isCancelled = false
  #pause: { readonly timer: Timer; readonly end: () => void } | undefined

  constructor(
    private readonly clock: Clock,
    private readonly bytesPerSecond: number
  ) {}

  get isCancelled(): boolean {
    return this.#isCancelled
  }

  async take(bytes: number): Promise<void> {
    this.#owedMs += (1000 * bytes) / this.bytesPerSecond
    if (this.#owedMs >= PAUSE_MS_MIN && !this.#isCancelled) {
      const pauseMs = Math.floor(this.#owedMs)
      this.#owedMs -= pauseMs
      await new Promise<void>(end => {
        this.#pause = { timer: this.clock.after(pauseMs, end), end }
      })
    }
    if (this.#isCancelled) throw new ScrubCancelled()
  }

  cancel(): void {
    this.#isCancelled = true
    this.#pause?.timer.cancel()
    this.#pause?.end()
  }
}
