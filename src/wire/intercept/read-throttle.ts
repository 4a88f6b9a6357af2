import type { Clock, Scheduler, Timer } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { InterceptorStats } from './interceptor-stats.js'

export interface ReadThrottleOptions {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>
  readonly scheduler: Scheduler
  readonly stats: Pick<InterceptorStats, 'waitingReads'>
  /** Returns the total time for which the event loop has been idle. */
  idleMs(): number
}

/** Keeps one call of a hook short. */
const BATCH_EVENTS_MAX = 128
const RUNNING_BATCHES_MAX = 32
/** A batch's size serves as the estimate of its CPU cost. This is added per event, to account for the fixed cost of each. */
const EVENT_OVERHEAD_BYTES = 1024
/** Two full batches of small events, or many short ones. */
const RUNNING_BYTES_MAX = 384 * 1024
const IDLE_CHECK_MS = 10

/**
 * Limits how much of the node the read hooks take, because a few readers can ask for far more events than hooks can process. Each reader has
 * at most one batch waiting, which is charged to its memory.
 */
export class ReadThrottle {
  /** Only those that are in use. */
  readonly #queues = new Map<string, BatchQueue>()

  constructor(private readonly options: ReadThrottleOptions) {}

  /** Passes the messages to `edit` in small batches, one at a time, and returns the results. */
  async run(
    { context, rights }: { readonly context: string; readonly rights: CallRights },
    messages: readonly Buffer[],
    edit: (batch: readonly Buffer[]) => readonly Buffer[] | Promise<readonly Buffer[]>
  ): Promise<Buffer[]> {
    // Plugins have a queue of their own, because the hooks that fill the other may be waiting for their reads.
    const key = `${context} ${rights.identity.id.startsWith('plugin/')}`
    const owner = { context, caller: rights.identity.id }
    const { scheduler, stats } = this.options
    const edited: Buffer[] = []
    for (let at = 0; at < messages.length; at += BATCH_EVENTS_MAX) {
      const batch = messages.slice(at, at + BATCH_EVENTS_MAX)
      const bytes = batch.reduce((sum, { length }) => sum + length + EVENT_OVERHEAD_BYTES, 0)
      const queue = this.#queues.get(key) ?? new BatchQueue(this.options)
      this.#queues.set(key, queue)
      const start = () => {
        stats.waitingReads--
        return edit(batch)
      }
      stats.waitingReads++
      await queue.enter(bytes)
      try {
        edited.push(...(await scheduler.call(start, owner)))
      } finally {
        queue.leave(bytes)
        if (queue.isEmpty) this.#queues.delete(key)
      }
    }
    return edited
  }
}

/**
 * Starts the batches of one context in order. A hook need not ask the scheduler before it continues after an `await`, so many running batches
 * could stall the event loop, or miss their deadline together. Therefore few run at once, and more start only while the event loop is idle,
 * which shows that their hooks are waiting for I/O.
 */
class BatchQueue {
  readonly #waiting: { readonly bytes: number; start(): void }[] = []
  #running = 0
  #runningBytes = 0
  #idleCheck: Timer | undefined

  constructor(private readonly options: ReadThrottleOptions) {}

  get isEmpty(): boolean {
    return this.#running === 0
  }

  /** Resolves when the batch may start. Call `leave` once it has finished. */
  enter(bytes: number): Promise<void> {
    return new Promise(start => {
      this.#waiting.push({ bytes, start })
      this.#startNext(0)
    })
  }

  leave(bytes: number): void {
    this.#running--
    this.#runningBytes -= bytes
    this.#startNext(0)
  }

  /** Starts the batches that fit, and `extra` more. */
  #startNext(extra: number): void {
    while (this.#waiting.length > 0 && this.#running < RUNNING_BATCHES_MAX) {
      const { bytes, start } = this.#waiting[0]!
      const fits = this.#running === 0 || this.#runningBytes + bytes <= RUNNING_BYTES_MAX
      if (!fits && extra-- === 0) {
        this.#idleCheck ??= this.#scheduleIdleCheck()
        return
      }
      this.#waiting.shift()
      this.#running++
      this.#runningBytes += bytes
      start()
    }
    this.#idleCheck?.cancel()
    this.#idleCheck = undefined
  }

  #scheduleIdleCheck(): Timer {
    const { clock, idleMs } = this.options
    const [startMs, idleBeforeMs] = [clock.monotonicMs(), idleMs()]
    return clock.after(IDLE_CHECK_MS, () => {
      this.#idleCheck = undefined
      const wasMostlyIdle = 2 * (idleMs() - idleBeforeMs) > clock.monotonicMs() - startMs
      this.#startNext(wasMostlyIdle ? 1 : 0)
    })
  }
}
