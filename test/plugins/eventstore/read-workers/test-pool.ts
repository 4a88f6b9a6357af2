import { Worker } from 'node:worker_threads'
import type { Test } from 'tap'
import { WorkerPool } from '../../../../plugins/eventstore/read-workers/worker-pool.js'
import { ManualClock, systemClock, unlimitedReservation } from '../../../../src/kernel/index.js'
import { until } from '../../../support/until.js'
import { stepTask } from './test-tasks.js'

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
  /** Runs trivial jobs until a worker takes one, and resets the counts of jobs. */
  async function warmUp() {
    const job = { task: stepTask, input: {}, files: [] }
    await until('a worker is ready', async () => (await pool.run(job, 'short', 0)) !== undefined)
    pool.counts.completed = 0
  }
  return { pool, warmUp, clock, memory, threads, warnings }
}
