import { Semaphore } from '../kernel/index.js'
import type { JobKind, ReadJob, ReadWorkers, TaskCache, TaskOutput } from './read-task.js'

/**
 * The number of jobs of each kind that may be in progress, per worker. A bulk job takes about half a millisecond, and a short job may have to
 * wait for those ahead of it. Two are enough to keep a worker busy while the main thread sends the previous result. Searches
 * have no limit here, because they may run for minutes: their callers limit them per context, and a worker interleaves their time slices.
 */
const JOBS_PER_WORKER: Readonly<Record<JobKind, number>> = {
  short: 32,
  bulk: 2,
  search: Number.POSITIVE_INFINITY
}

const NO_PAUSE = () => Promise.resolve()

/** Runs a job in a worker if possible, and otherwise in process. */
export type RunJob = <Input, Output extends TaskOutput>(job: ReadJob<Input, Output>) => Promise<Output>

/**
 * Decides when and where read jobs run. Owners take turns, so a backlog in one context does not delay the reads of another. Each waiting job
 * belongs to an open call, so admission control bounds the queues.
 */
export class ReadScheduler {
  readonly #permits: Readonly<Record<JobKind, Semaphore>>
  #inProcess = 0
  #lastOwner = 0

  constructor(
    private readonly cache: TaskCache,
    private readonly workers?: ReadWorkers
  ) {
    const permits = (kind: JobKind) =>
      new Semaphore(JOBS_PER_WORKER[kind] * Math.max(1, workers?.workersMax ?? 0))
    this.#permits = { short: permits('short'), bulk: permits('bulk'), search: permits('search') }
  }

  get stats() {
    const { short, bulk } = this.#permits
    return {
      waiting: { short: short.waiting, bulk: bulk.waiting },
      inProcess: this.#inProcess
    }
  }

  /** Returns a new id under which jobs can queue. */
  newOwner(): number {
    return ++this.#lastOwner
  }

  /**
   * Waits for the owner's turn, and then calls `prepare`, which should open its files and pass one job to `run`. A waiting job therefore
   * holds no file open, and reads the files as they are when its turn comes.
   */
  schedule<T>(kind: JobKind, owner: number, prepare: (run: RunJob) => Promise<T>): Promise<T> {
    return this.#permits[kind].run(() => prepare(job => this.#run(job, kind, owner)), owner)
  }

  /** Runs a job on this thread at once. Its reads go through the thread pool. */
  runInProcess<Input, Output extends TaskOutput>({
    task,
    input,
    files,
    control,
    cache = this.cache
  }: ReadJob<Input, Output>): Promise<Output> {
    this.#inProcess++
    return task.run(input, {
      files,
      cache,
      allocate: Buffer.allocUnsafe,
      pause: control?.pause ?? NO_PAUSE
    })
  }

  async #run<Input, Output extends TaskOutput>(
    job: ReadJob<Input, Output>,
    kind: JobKind,
    owner: number
  ): Promise<Output> {
    if (this.workers && !job.staysInProcess && job.files.every(file => file.descriptor !== undefined)) {
      const output = await this.workers.run(job, kind, owner)
      if (output !== undefined) return output
    }
    return this.runInProcess(job)
  }
}
