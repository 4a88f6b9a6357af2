import { type Clock, DelayedTask, token } from '../../../kernel/index.js'
import type { ServerError } from '../../../wire/index.js'
import type { ApiServices, LeaderTask } from '../../core/feature.js'
import { redactToken } from './schedule-entries.js'
import type { ScheduleStore } from './schedule-store.js'

/** The time that scheduled events and the retries of streams follow. Only `myelin/testing` provides one; a node otherwise uses its `Clock`. */
export type ScheduleClock = Pick<Clock, 'now'>
export const ScheduleClock = token<ScheduleClock>('eventstore/ScheduleClock@1')

/** Maximum timer delay. Timers ignore jumps of the wall clock, so a forward jump can make an event late by up to this amount. */
const SLEEP_MS_MAX = 10_000
/** Nothing reports that an outage of the context has ended, so this is how much longer its overdue events can take. */
const RETRY_MS_MAX = 5000
const RETRY_MS_MIN = 100
const BATCH = 256
/** In a context with interceptors, the events of a batch are in memory at once. */
const INTERCEPTED_BATCH = 32

/** Runs on a context's leader and publishes scheduled events when they are due. It uses a single timer and reads due events in batches. */
export class SchedulePublisher implements LeaderTask {
  readonly #nextRun: DelayedTask
  /** Wall-clock time of the next run. */
  #wakeMs = 0
  #retryMs = RETRY_MS_MIN
  #running = false

  /** Starts the scheduler. Its first run picks up all events that are already due. */
  constructor(
    private readonly store: Pick<ApiServices, 'name' | 'options' | 'fence'>,
    private readonly stored: ScheduleStore,
    private readonly clock: ScheduleClock,
    private readonly fire: (tokens: readonly string[]) => Promise<(ServerError | undefined)[]>
  ) {
    this.#nextRun = new DelayedTask(store.options.clock, () => void this.#run())
    stored.onScheduled = dueMs => {
      if (dueMs < this.#wakeMs) this.#wakeAt(dueMs)
    }
    this.#wakeAt(this.clock.now())
  }

  stop(): void {
    this.#nextRun.stop()
  }

  #wakeAt(atMs: number): void {
    this.#wakeMs = atMs
    const delayMs = Math.max(0, Math.min(atMs - this.clock.now(), SLEEP_MS_MAX))
    this.#nextRun.reschedule(delayMs)
  }

  async #run(): Promise<void> {
    if (this.#running) return
    this.#running = true
    this.#wakeMs = Number.POSITIVE_INFINITY
    try {
      this.#planNext(await this.#publishDue())
      this.#retryMs = RETRY_MS_MIN
    } catch (error) {
      if (this.#nextRun.isStopped) return
      this.store.options.log.warn(
        { context: this.store.name, retryMs: this.#retryMs, error },
        'failed to publish a scheduled event; retrying'
      )
      this.#wakeAt(this.clock.now() + this.#retryMs)
      this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX)
    } finally {
      this.#running = false
    }
  }

  /** Publishes all due events, and returns the due time of the next scheduled event, if any. */
  async #publishDue(): Promise<number | undefined> {
    for (;;) {
      const limit = this.store.fence.key === '' ? BATCH : INTERCEPTED_BATCH
      const entries = await this.stored.due(Number.MAX_SAFE_INTEGER, limit)
      const due = entries.filter(entry => entry.dueMs <= this.clock.now())
      if (this.#nextRun.isStopped || !this.stored.isPublishing) return undefined
      const failures = await this.fire(due.map(({ token }) => token))
      for (const [i, { token }] of due.entries()) this.#logFailure(token, failures[i])
      if (due.length < entries.length || entries.length === 0) return entries[due.length]?.dueMs
    }
  }

  #logFailure(token: string, failure: ServerError | undefined): void {
    if (failure === undefined) return
    // The message names the aggregate. The list of schedules shows it to those who may read events.
    this.store.options.log.error(
      { context: this.store.name, token: redactToken(token), code: failure.code },
      'marked a scheduled event as failed because it can never be published'
    )
  }

  #planNext(nextMs: number | undefined): void {
    const planned = Math.min(nextMs ?? Number.POSITIVE_INFINITY, this.#wakeMs)
    if (planned !== Number.POSITIVE_INFINITY) this.#wakeAt(planned)
  }
}
