import type { Clock } from '../../../kernel/index.js'
import type { EventBatch } from './event-batch.js'

/** Wakes the event streams that are waiting for a context's next event. */
export class TailNotifier {
  /** Schedules the streams that have events to send. */
  readonly scheduler: EventSendQueue
  #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.scheduler = new EventSendQueue(clock)
  }

  get size(): number {
    return this.#waiting.size
  }

  /** Registers `wake` to be called once, after the next append has been applied. */
  wait(wake: () => void): void {
    this.#waiting.add(wake)
  }

  forget(wake: () => void): void {
    this.#waiting.delete(wake)
  }

  notify(): void {
    if (this.#waiting.size === 0) return
    const waiting = this.#waiting
    this.#waiting = new Set()
    for (const wake of waiting) wake()
  }
}

const BYTES_PER_TICK = 2 * 1024 * 1024

/**
 * Runs the send tasks of event streams, up to about 2 MiB per event loop tick. Without that limit, many streams of large events would delay
 * heartbeats. Live streams go before replays, and each kind is served in FIFO order. Each stream has at most one queued task.
 */
export class EventSendQueue {
  readonly #live: (() => void)[] = []
  readonly #replays: (() => void)[] = []
  #isScheduled = false
  #sentBytes = 0
  /** The last large batch, cached only while tasks are queued. */
  #shared: { readonly token: number; readonly batch: EventBatch } | undefined

  constructor(private readonly clock: Clock) {}

  /** Queues `task` to run at the end of this event loop tick or in a later one. It must not throw. */
  add(task: () => void, isReplay = false): void {
    const tasks = isReplay ? this.#replays : this.#live
    tasks.push(task)
    this.#schedule()
  }

  /** Records the bytes that the current task has sent. */
  sent(bytes: number): void {
    this.#sentBytes += bytes
  }

  /** Encodes the large event with this token. Streams that send it in succession share one batch, so callers must not modify it. */
  share(token: number, encode: () => EventBatch): EventBatch {
    if (this.#shared?.token !== token) this.#shared = { token, batch: encode() }
    return this.#shared.batch
  }

  forgetShared(): void {
    this.#shared = undefined
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.clock.defer(() => this.#run())
  }

  #run(): void {
    const dueReplays = this.#replays.length
    this.#sentBytes = 0
    this.#runFirst(this.#live, this.#live.length)
    this.#runFirst(this.#replays, dueReplays)
    this.#isScheduled = false
    if (this.#live.length + this.#replays.length > 0) this.#schedule()
    else this.#shared = undefined
  }

  /** Runs up to `count` tasks. The first runs even if the limit has been reached, so that replays never starve. */
  #runFirst(tasks: (() => void)[], count: number): void {
    let done = 0
    while (done < count && (done === 0 || this.#sentBytes < BYTES_PER_TICK)) tasks[done++]!()
    tasks.splice(0, done)
  }
}
