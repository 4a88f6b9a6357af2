import { sleep, type Throttle, TIMED_OUT, withTimeout } from '../../../kernel/index.js'
import type { ApiServices } from '../../core/feature.js'
import { appendAwareThrottle } from '../../core/pacing/append-aware-throttle.js'

const POLL_INTERVAL_MS = 500
const REPORT_AFTER_MS = 5000
const OVERDUE_MS = 60_000

/** Polls and throttles for the transformation worker. The work must complete, so a long wait is reported and never times out. */
export class TransformationPoller {
  /** Why the worker is blocked, as a message for operators. */
  blockedReason: string | undefined
  /** Whether the current wait has lasted a minute or more. */
  isOverdue = false
  readonly #stopped = new AbortController()
  readonly #throttle: Throttle

  constructor(private readonly store: Pick<ApiServices, 'name' | 'options' | 'streamsEnded' | 'lastToken'>) {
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

  /** Call this between the steps of a long task. Pauses while the context is receiving appends, and rejects once the context is closing. */
  async throttle(): Promise<void> {
    await this.#throttle.waitAfterStep()
    this.throwIfStopped()
  }

  /** Like `until`, for work that is under way. */
  untilResolved(reason: string, work: Promise<void>): Promise<void> {
    const limit = { clock: this.store.options.clock, timeoutMs: POLL_INTERVAL_MS }
    return this.until(reason, async () => (await withTimeout(limit, () => work)) !== TIMED_OUT)
  }

  /** Polls `attempt` until it returns true. `reason` is reported as the obstacle if that takes more than five seconds. */
  async until(reason: string, attempt: () => boolean | Promise<boolean>): Promise<void> {
    this.throwIfStopped()
    for (let waitedMs = 0; !(await attempt()); waitedMs += POLL_INTERVAL_MS) {
      this.isOverdue = waitedMs >= OVERDUE_MS
      if (waitedMs === REPORT_AFTER_MS) {
        this.blockedReason = reason
        this.store.options.log.warn({ context: this.store.name, reason }, 'a transformation is blocked')
      }
      this.throwIfStopped()
      await sleep(this.store.options.clock, POLL_INTERVAL_MS, this.#stopped.signal)
      this.throwIfStopped()
    }
    this.blockedReason = undefined
    this.isOverdue = false
  }
}
