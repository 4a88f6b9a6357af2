import type { Clock } from '../../../kernel/index.js'
import { eventWithToken } from '../../../wire/index.js'

/** Wakes the event streams that are waiting for a context's next event. */
export class TailNotifier {
  /** Schedules the streams that have events to send. */
  readonly scheduler: SendScheduler
  #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.scheduler = new SendScheduler(clock)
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
const SHARED_BYTES_MIN = 256 * 1024

/**
 * Runs the send tasks of event streams in FIFO order, up to about 2 MiB per event loop tick. Without that limit, many streams of large
 * events would delay heartbeats. Each stream has at most one queued task.
 */
export class SendScheduler {
  #tasks: (() => void)[] = []
  #sentBytes = 0
  /** The last large message, cached only while tasks are queued. */
  #shared: { readonly token: number; readonly message: Buffer } | undefined

  constructor(private readonly clock: Clock) {}

  /** Queues `task` to run at the end of this event loop tick or in a later one. It must not throw. */
  add(task: () => void): void {
    if (this.#tasks.push(task) === 1) this.clock.defer(() => this.#run())
  }

  /** Records the bytes that the current task has sent. */
  sent(bytes: number): void {
    this.#sentBytes += bytes
  }

  /** Encodes an EventWithToken. Streams that send the same large event in succession share one buffer, so callers must not modify it. */
  encodeMessage(token: number, event: Buffer): Buffer {
    if (event.length < SHARED_BYTES_MIN) return eventWithToken(token, event)
    if (this.#shared?.token !== token) this.#shared = { token, message: eventWithToken(token, event) }
    return this.#shared.message
  }

  #run(): void {
    const due = this.#tasks.length
    let done = 0
    this.#sentBytes = 0
    while (done < due && this.#sentBytes < BYTES_PER_TICK) this.#tasks[done++]!()
    this.#tasks = this.#tasks.slice(done)
    if (this.#tasks.length > 0) this.clock.defer(() => this.#run())
    else this.#shared = undefined
  }
}
