import { GivingWay } from '../../core/append/giving-way.js'
import type { ContextStore } from '../../core/context-store.js'

const LOOK_AGAIN_MS = 500
const REPORT_AFTER_MS = 5000
const OVERDUE_MS = 60_000

/** The waits of the work on transformations. They have no deadline, because the work must be done; a long one is reported instead. */
export class Waits {
  /** Why the work does not advance, for operators. */
  obstacle: string | undefined
  /** The current wait has lasted for a minute. */
  isOverdue = false
  #isStopped = false
  #interrupt: (() => void) | undefined
  readonly #way: GivingWay
  #stepBeganMs: number | undefined

  constructor(private readonly store: ContextStore) {
    this.#way = new GivingWay(store)
  }

  get isStopped(): boolean {
    return this.#isStopped || this.store.streamsEnded.aborted
  }

  stop(): void {
    this.#isStopped = true
    this.#interrupt?.()
  }

  throwIfStopped(): void {
    if (this.isStopped) throw new Error(`context ${this.store.name} is being closed`)
  }

  /** Between two steps of a long task. */
  async giveWay(): Promise<void> {
    if (this.#stepBeganMs !== undefined) this.#way.workedSince(this.#stepBeganMs)
    const pauseMs = this.#way.takePauseMs()
    if (pauseMs > 0) await this.#sleep(pauseMs)
    this.#stepBeganMs = this.store.options.clock.monotonicMs()
    this.throwIfStopped()
  }

  /** Repeats `attempt` until it gives true. `reason` says why it would not. */
  async until(reason: string, attempt: () => boolean | Promise<boolean>): Promise<void> {
    this.throwIfStopped()
    for (let waitedMs = 0; !(await attempt()); waitedMs += LOOK_AGAIN_MS) {
      this.isOverdue = waitedMs >= OVERDUE_MS
      if (waitedMs === REPORT_AFTER_MS) {
        this.obstacle = reason
        this.store.options.log.warn(
          { context: this.store.name, reason },
          'the work on a transformation waits'
        )
      }
      await this.#sleep(LOOK_AGAIN_MS)
    }
    this.obstacle = undefined
    this.isOverdue = false
  }

  async #sleep(ms: number): Promise<void> {
    this.throwIfStopped()
    await new Promise<void>(resolve => {
      const timer = this.store.options.clock.after(ms, resolve)
      this.#interrupt = () => {
        timer.cancel()
        resolve()
      }
    })
    this.throwIfStopped()
  }
}
