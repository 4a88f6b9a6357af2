import { sleep, type Throttle } from '../../../kernel/index.js'
import { appendAwareThrottle } from '../../core/append/append-aware-throttle.js'
import type { StoreCore } from '../../core/feature.js'

const LOOK_AGAIN_MS = 500
const REPORT_AFTER_MS = 5000
const OVERDUE_MS = 60_000

/** The waits of the work on transformations. They have no deadline, because the work must be done; a long one is reported instead. */
export class Waits {
  /** Why the work does not advance, for operators. */
  obstacle: string | undefined
  /** The current wait has lasted for a minute. */
  isOverdue = false
  readonly #stopped = new AbortController()
  readonly #throttle: Throttle

  constructor(private readonly store: Pick<StoreCore, 'name' | 'options' | 'streamsEnded' | 'lastToken'>) {
    this.#throttle = appendAwareThrottle(store, this.#stopped.signal)
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted || this.store.streamsEnded.aborted
  }

  stop(): void {
    this.#stopped.abort()
  }

  throwIfStopped(): void {
    if (this.isStopped) throw new Error(`context ${this.store.name} is being closed`)
  }

  /** Call this between the steps of a long task. Pauses while the context receives appends, and rejects once it is being closed. */
  async throttle(): Promise<void> {
    await this.#throttle.waitAfterStep()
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
    await sleep(this.store.options.clock, ms, this.#stopped.signal)
    this.throwIfStopped()
  }
}
