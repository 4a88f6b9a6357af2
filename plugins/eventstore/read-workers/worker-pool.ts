import type { Worker } from 'node:worker_threads'
import {
  BufferCollector,
  type Clock,
  type Logger,
  type Reservation,
  reasonOf,
  type Timer
} from '../../../src/kernel/index.js'
import type { JobKind, ReadJob, ReadWorkers, TaskOutput } from '../../../src/storage/index.js'
import type { JobMessage, WorkerReply, WorkerRequest } from './worker-server.js'

export interface WorkerPoolOptions {
  /** Starts a thread that runs a `WorkerServer`. */
  readonly spawn: () => Worker
  readonly workersMax: number
  /** Each running worker charges `workerBytes` to `memory`. */
  readonly memory: Pick<Reservation, 'charge' | 'release'>
  readonly workerBytes: number
  readonly clock: Clock
  readonly log: Pick<Logger, 'warn'>
}

/** A worker stops after it has had no job for one to two of these intervals. */
export const IDLE_CHECK_MS = 30_000
/** After a worker has failed to start, jobs run in process for this long. */
export const RESTART_DELAY_MS = 30_000
const CANCEL_CHECK_MS = 50
/** A worker gets more jobs until it has this much load. It is also the size of a batch, so that both threads work at the same time. */
const FULL_LOAD = 8
const LOAD: Readonly<Record<JobKind, number>> = { short: 1, bulk: FULL_LOAD, search: FULL_LOAD }

interface PendingJob {
  readonly load: number
  readonly settle: (output: TaskOutput | undefined) => void
}

interface WorkerSlot {
  readonly thread: Worker
  readonly jobs: Map<number, PendingJob>
  load: number
  unsent: JobMessage[]
  unsentLoad: number
  isReady: boolean
  wasUsed: boolean
}

/**
 * Runs read jobs in worker threads. It starts a worker when all running ones are busy, and stops those that are idle. No job waits for a
 * worker to start, and the jobs of a worker that dies are repeated: both run in process. `ReadScheduler` bounds the number of jobs.
 */
export class WorkerPool implements ReadWorkers {
  readonly workersMax: number
  readonly counts = { started: 0, died: 0, completed: 0, failed: 0 }
  readonly #slots: WorkerSlot[] = []
  readonly #collector = new BufferCollector()
  #lastId = 0
  #idleCheck: Timer | undefined
  #startsPausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: WorkerPoolOptions) {
    this.workersMax = options.workersMax
  }

  /** The number of workers that are ready for jobs. */
  get workers(): number {
    return this.#slots.filter(slot => slot.isReady).length
  }

  run<Input, Output extends TaskOutput>(
    { task, input, files, control }: ReadJob<Input, Output>,
    kind: JobKind,
    owner: number
  ): Promise<Output | undefined> {
    const slot = this.#choose()
    if (slot === undefined) return Promise.resolve(undefined)
    const id = ++this.#lastId
    const load = LOAD[kind]
    const { clock } = this.options
    const cancelCheck =
      control &&
      clock.every(CANCEL_CHECK_MS, () => {
        if (control.isCancelled()) slot.thread.postMessage(id satisfies WorkerRequest)
      })
    if (slot.jobs.size === 0) slot.thread.ref()
    slot.load += load
    slot.wasUsed = true
    slot.unsent.push([id, task.name, owner, files.map(file => file.descriptor!), input])
    slot.unsentLoad += load
    if (slot.unsentLoad >= FULL_LOAD) send(slot)
    else if (slot.unsent.length === 1) clock.defer(() => send(slot))
    return new Promise(resolve => {
      const settle = (output: TaskOutput | undefined) => {
        cancelCheck?.cancel()
        resolve(output as Output | undefined)
      }
      slot.jobs.set(id, { load, settle })
    })
  }

  /** Stops all workers. Their jobs, and all later ones, run in process. */
  async close(): Promise<void> {
    this.#startsPausedUntilMs = Number.POSITIVE_INFINITY
    await Promise.all([...this.#slots].map(slot => this.#stop(slot)))
  }

  /** Prefers the oldest workers, so that the others can become idle. Starts another one if all are busy, but only one at a time. */
  #choose(): WorkerSlot | undefined {
    let best: WorkerSlot | undefined
    for (const slot of this.#slots) {
      if (!slot.isReady) return best
      if (slot.load < FULL_LOAD) return slot
      if (best === undefined || slot.load < best.load) best = slot
    }
    this.#start()
    return best
  }

  #start(): void {
    const { spawn, memory, workerBytes, clock } = this.options
    if (this.#slots.length >= this.workersMax || clock.monotonicMs() < this.#startsPausedUntilMs) return
    let thread: Worker
    try {
      thread = spawn()
    } catch (error) {
      this.#startFailed(error)
      return
    }
    const slot = {
      thread,
      jobs: new Map(),
      load: 0,
      unsent: [],
      unsentLoad: 0,
      isReady: false,
      wasUsed: true
    }
    let failure: unknown
    thread.on('message', (reply: WorkerReply) => this.#receive(slot, reply))
    thread.on('error', error => (failure = error))
    thread.on('exit', code => this.#exited(slot, failure ?? `exit code ${code}`))
    thread.unref()
    this.#slots.push(slot)
    this.counts.started++
    memory.charge(workerBytes)
    this.#idleCheck ??= clock.every(IDLE_CHECK_MS, () => this.#stopIdle())
  }

  #receive(slot: WorkerSlot, reply: WorkerReply): void {
    slot.isReady = true
    for (const [id, output] of reply) {
      const job = slot.jobs.get(id)!
      slot.jobs.delete(id)
      slot.load -= job.load
      // Cloning turns a Buffer into a Uint8Array.
      if (output?.bytes)
        output.bytes = Buffer.from(output.bytes.buffer, output.bytes.byteOffset, output.bytes.length)
      this.#collector.count(output?.bytes?.length ?? 0)
      if (output === undefined) this.counts.failed++
      else this.counts.completed++
      job.settle(output)
    }
    if (slot.jobs.size === 0 && this.#slots.includes(slot)) slot.thread.unref()
  }

  /** Jobs are settled only after the thread has ended, because their files must stay open for as long as it can read them. */
  #exited(slot: WorkerSlot, failure: unknown): void {
    if (this.#remove(slot)) {
      this.counts.died++
      if (!slot.isReady) this.#startFailed(failure)
      else
        this.options.log.warn(
          { reason: reasonOf(failure), reads: slot.jobs.size },
          'a read worker has died; its reads will be repeated. Please report this bug'
        )
    }
    for (const job of slot.jobs.values()) job.settle(undefined)
  }

  #startFailed(error: unknown): void {
    const retryAtMs = this.options.clock.monotonicMs() + RESTART_DELAY_MS
    this.#startsPausedUntilMs = Math.max(this.#startsPausedUntilMs, retryAtMs)
    this.options.log.warn(
      { reason: reasonOf(error), retryInMs: RESTART_DELAY_MS },
      'cannot start a read worker; reads will slow down other calls until one starts. Check the limits on threads, open files and memory'
    )
  }

  #stopIdle(): void {
    for (const slot of [...this.#slots]) {
      if (!slot.wasUsed && slot.jobs.size === 0) void this.#stop(slot)
      slot.wasUsed = false
    }
  }

  async #stop(slot: WorkerSlot): Promise<void> {
    this.#remove(slot)
    await slot.thread.terminate()
  }

  /** Returns false if the worker has already been removed. */
  #remove(slot: WorkerSlot): boolean {
    const at = this.#slots.indexOf(slot)
    if (at < 0) return false
    this.#slots.splice(at, 1)
    this.options.memory.release(this.options.workerBytes)
    if (this.#slots.length === 0) {
      this.#idleCheck?.cancel()
      this.#idleCheck = undefined
    }
    return true
  }
}

function send(slot: WorkerSlot): void {
  if (slot.unsent.length === 0) return
  slot.thread.postMessage(slot.unsent satisfies WorkerRequest)
  slot.unsent = []
  slot.unsentLoad = 0
}
