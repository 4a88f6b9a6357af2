import type { Clock, Timer } from '../../../../kernel/index.js'

const RETRY_MS = 10_000

/** Repeats a step for as long as there is work, one step at a time. After a failure it rests, and then tries again. */
export class BackgroundTask {
  #running: Promise<void> | undefined
  #rest: Timer | undefined
  #isStopped = false

  constructor(
    private readonly clock: Clock,
    /** Begins the next step; undefined when there is nothing to do. */
    private readonly step: () => Promise<void> | undefined,
    private readonly onFailure: (error: unknown) => void
  ) {}

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  wake(): void {
    if (this.isRunning || this.#rest !== undefined || this.#isStopped) return
    this.#running = this.step()
      ?.catch((error: unknown) => this.#failed(error))
      .then(() => {
        this.#running = undefined
        this.wake()
      })
  }

  /** Waits for the running step. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#rest?.cancel()
    await this.#running
  }

  #failed(error: unknown): void {
    if (this.#isStopped) return
    this.#rest = this.clock.after(RETRY_MS, () => {
      this.#rest = undefined
      this.wake()
    })
    this.onFailure(error)
  }
}
