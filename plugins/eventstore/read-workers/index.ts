import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import {
  type AdmissionControl,
  type Clock,
  counter,
  diagnostic,
  gauge,
  type Logger,
  type Measurement,
  SERVER_OWNER,
  type Settings
} from '../../../src/kernel/index.js'
import { WorkerPool } from './worker-pool.js'
import type { WorkerOptions } from './worker-server.js'

/** The memory of a busy worker: its isolate, its heap and its cache. The buffers of a read are charged to the client. */
const WORKER_BYTES = 16 * 1024 * 1024
const CACHE_BYTES_MIN = 2 * 1024 * 1024
/** A worker caches the inner blocks of the tag index, about 4 MB for 10 million events. It may use this fraction of a large read cache's size. */
const CACHE_FRACTION = 1 / 64
/** By default, workers may take this fraction of `myelin.admission.memory-max`. */
const MEMORY_FRACTION = 1 / 4
/** All workers together use at most about this many threads of the thread pool. */
const POOL_READS_MAX = 8

interface ReadWorkerDeps {
  readonly settings: Settings
  readonly admission: AdmissionControl
  readonly clock: Clock
  readonly log: Logger
}

/** Creates the pool of read workers. `entry` is the URL of `worker-main.js`. No thread starts until a read needs one. */
export function createReadWorkers(
  entry: URL,
  { settings, admission, clock, log }: ReadWorkerDeps
): WorkerPool {
  const workersMax =
    settings.optionalNumber('myelin.event.read-workers') ??
    defaultWorkersMax(availableParallelism(), settings.number('myelin.admission.memory-max'))
  const workerData: WorkerOptions = {
    cacheBytesMax: Math.max(
      CACHE_BYTES_MIN,
      Math.floor(CACHE_FRACTION * settings.number('myelin.event.read-cache-size'))
    ),
    poolReadsMax: Math.ceil(POOL_READS_MAX / Math.max(1, workersMax))
  }
  const spawn = () =>
    new Worker(entry, {
      name: 'read worker',
      workerData,
      // Options such as `--import` and `--inspect` are meant for the main thread.
      execArgv: [],
      resourceLimits: { maxYoungGenerationSizeMb: 4 }
    })
  const memory = admission.memory.reserve(SERVER_OWNER)
  return new WorkerPool({ spawn, workersMax, memory, workerBytes: WORKER_BYTES, clock, log })
}

/** Leaves one core to the main thread. Even a single core gets a worker, because that keeps long reads from delaying other calls. */
export function defaultWorkersMax(cores: number, memoryBytesMax: number): number {
  return Math.min(Math.max(1, cores - 1), Math.floor((MEMORY_FRACTION * memoryBytesMax) / WORKER_BYTES))
}

export function* readWorkerMeasurements({ workers, workersMax, counts }: WorkerPool): Iterable<Measurement> {
  const prefix = 'myelin.read.workers'
  yield diagnostic(gauge(`${prefix}.running`, 'Read workers that are running', workers))
  yield gauge(`${prefix}.limit`, 'Maximum number of read workers (myelin.event.read-workers)', workersMax)
  yield diagnostic(
    counter(`${prefix}.died`, 'Read workers that ended unexpectedly or failed to start', counts.died)
  )
  for (const outcome of ['completed', 'failed'] as const)
    yield diagnostic(
      counter(
        `${prefix}.jobs`,
        'Jobs that read workers have run. A failed or cancelled job is repeated in process',
        counts[outcome],
        { outcome }
      )
    )
}
