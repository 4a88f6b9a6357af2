import { Worker } from 'node:worker_threads'
import type { Test } from 'tap'
import { WorkerPool } from '../../../../plugins/eventstore/read-workers/worker-pool.js'
import { ManualClock, systemClock, unlimitedReservation } from '../../../../src/kernel/index.js'

export const WORKER_BYTES = 1000

/** Creates a pool of real worker threads. Its timers follow a manual clock, and it is closed after the test. */
export function testPool(
  t: Test,
  workersMax = 1,
  entry = () => new URL('./test-worker.js', import.meta.url)
) {
  const clock = Object.assign(new ManualClock(), { defer: systemClock.defer })
  const memory = unlimitedReservation()
  const threads: Worker[] = []
  const warnings: string[] = []
  const pool = new WorkerPool({
    spawn: () => threads[threads.push(new Worker(entry(), { execArgv: [] })) - 1]!,
    workersMax,
    memory,
    workerBytes: WORKER_BYTES,
    clock,
    log: { warn: (_fields: unknown, message?: string) => void warnings.push(String(message)) }
  })
  t.teardown(() => pool.close())
  return { pool, clock, memory, threads, warnings }
}
