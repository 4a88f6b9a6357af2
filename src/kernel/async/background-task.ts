import type { Clock } from '../clock.js'
import { DelayedTask } from './delayed-task.js'

export interface BackgroundTaskOptions {
  readonly clock: Pick<Clock, 'after'>
  /** Starts the next step, or returns undefined if there is nothing to do. A failed step must reject, not throw synchronously. */
  readonly step: () => Promise<void> | undefined
  /** Called with the error of a failed step, unless the task has been stopped. It must not throw. */
  readonly onError: (error: unknown) => void
}

const RETRY_MS = 10_000

/**
 * Runs steps one at a time for as long as there is work, and then idles until it is woken. After a failed step it waits for 10 seconds,
 * ignoring `wake`, and then tries again.
 */
export class BackgroundTask {
  readonly #retry: DelayedTask
  #running: Promise<void> | undefined

  constructor(private readonly options: BackgroundTaskOptions) {
    this.#retry = new DelayedTask(options.clock, () => this.wake())
  }

  /** Whether a step is in progress. */
  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** Signals that there may be work. An idle task starts a step synchronously. A busy task checks for work after its current step. */
  wake(): void {
    if (this.isRunning || this.#retry.isScheduled || this.#retry.isStopped) return
    this.#running = this.options
      .step()
      ?.catch((error: unknown) => this.#onStepFailed(error))
      .then(() => {
        this.#running = undefined
        this.wake()
      })
  }

  /** Prevents further steps, and resolves when the current step has finished. That step is not interrupted. */
  async stop(): Promise<void> {
    this.#retry.stop()
    await this.#running
  }

  #onStepFailed(error: unknown): void {
    if (this.#retry.isStopped) return
    this.#retry.schedule(RETRY_MS)
    this.options.onError(error)
  }
}
