import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { IDLE_CHECK_MS, RESTART_DELAY_MS } from '../../../../plugins/eventstore/read-workers/worker-pool.js'
import { BufferCollector, COLLECTED_BYTES } from '../../../../src/kernel/buffer-collector.js'
import type { JobKind } from '../../../../src/storage/index.js'
import {
  createReadResources,
  type JobFile,
  NodeFileSystem,
  type ReadWorkers
} from '../../../../src/storage/index.js'
import { collectGarbage } from '../../../support/live-memory.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { testPool, WORKER_BYTES } from './test-pool.js'
import { type Step, sharedNumber, stepTask } from './test-tasks.js'

const MAIN_THREAD = 0
const CONTENT = randomBytes(100_000)

async function openFile(t: Test): Promise<JobFile> {
  const path = join(testDirectory(t, { file: CONTENT }), 'file')
  const file = await new NodeFileSystem().open(path, 'read')
  t.teardown(() => file.close())
  return {
    path,
    descriptor: file.descriptor,
    async read(target, position) {
      if ((await file.read(target, position)) < target.length) throw new Error(`${path} is truncated`)
    },
    corruptionAt: (_position, detail) => new Error(detail)
  }
}

/** Returns a function that runs one step as a job. */
function stepper(workers: ReadWorkers, files: JobFile[] = []) {
  const { readScheduler: scheduler } = createReadResources({ workers })
  return (input: Step = {}, kind: JobKind = 'short', isCancelled = () => false, owner = 1) => {
    const pause = () => (isCancelled() ? Promise.reject(new Error('cancelled in process')) : setImmediate())
    const job = { task: stepTask, input, files, control: { pause, isCancelled } }
    return scheduler.schedule(kind, owner, run => run(job))
  }
}

t.test(
  'the first job starts a worker, which reads through the descriptor and stops when it is idle',
  async t => {
    const { pool, clock, memory, threads, warmUp } = testPool(t)
    const step = stepper(pool, [await openFile(t)])
    t.equal(threads.length, 0)
    t.equal((await step()).thread, MAIN_THREAD, 'the job does not wait for the worker')
    await until('the worker is ready', async () => pool.workers === 1)
    const sizes = [0, 1, 5000, 100_000, 7]
    const outputs = await Promise.all(sizes.map(readBytes => step({ readBytes })))
    t.same(
      outputs,
      sizes.map(size => ({ bytes: CONTENT.subarray(0, size), thread: threads[0]!.threadId }))
    )
    t.ok(outputs.every(({ bytes }) => Buffer.isBuffer(bytes)))
    t.equal(memory.amount, WORKER_BYTES)
    clock.advance(IDLE_CHECK_MS)
    t.equal(pool.workers, 1, 'it was used during the last interval')
    clock.advance(IDLE_CHECK_MS)
    await once(threads[0]!, 'exit')
    t.same([pool.workers, memory.amount, pool.counts.died], [0, 0, 0])
    await warmUp()
    t.equal((await step()).thread, threads[1]!.threadId)
  }
)

t.test('more workers start only while the others are busy, up to the limit', async t => {
  const { pool, clock, memory, warmUp } = testPool(t, 3)
  await warmUp()
  const step = stepper(pool)
  for (let i = 0; i < 20; i++) await step()
  t.equal(pool.workers, 1)
  const gate = sharedNumber()
  const held = [step({ gate }, 'search')]
  const threads = new Set<number>()
  for (const workers of [2, 3]) {
    // A worker gets jobs once it is ready.
    await until(
      `worker ${workers} runs a job`,
      async () => threads.add((await step()).thread).size === workers
    )
    held.push(step({ gate }, 'search'))
  }
  await step()
  clock.advance(2 * IDLE_CHECK_MS)
  t.same([pool.workers, memory.amount], [3, 3 * WORKER_BYTES], 'a worker with a long job is not idle')
  Atomics.store(gate, 0, 1)
  t.equal(new Set((await Promise.all(held)).map(({ thread }) => thread)).size, 3)
})

t.test('a worker that dies is replaced, and all its jobs are repeated', async t => {
  const { pool, memory, threads, warnings, warmUp } = testPool(t)
  await warmUp()
  const step = stepper(pool, [await openFile(t)])
  const gate = sharedNumber()
  const bystander = step({ gate, readBytes: 10 })
  const fatal = await step({ isFatal: true, readBytes: 20 })
  Atomics.store(gate, 0, 1)
  t.same(fatal, { bytes: CONTENT.subarray(0, 20), thread: MAIN_THREAD })
  t.same(await bystander, { bytes: CONTENT.subarray(0, 10), thread: MAIN_THREAD })
  await warmUp()
  t.equal((await step()).thread, threads[1]!.threadId)
  t.match([pool.counts, memory.amount], [{ started: 2, died: 1 }, WORKER_BYTES])
  t.match(warnings, [/a read worker has died/])
})

t.test('searches that never end do not keep the search of another owner from finishing', async t => {
  const { pool, warmUp } = testPool(t)
  await warmUp()
  const step = stepper(pool)
  const gate = sharedNumber()
  const endless = Array.from({ length: 50 }, () => step({ gate }, 'search'))
  t.not((await step({ pauses: 100 }, 'search', () => false, 2)).thread, MAIN_THREAD)
  Atomics.store(gate, 0, 1)
  await Promise.all(endless)
})

t.test('jobs run in process while no worker can start, and the pool tries again later', async t => {
  let name = './missing.js'
  const { pool, clock, warnings, warmUp } = testPool(t, 1, () => new URL(name, import.meta.url))
  const step = stepper(pool)
  t.equal((await step()).thread, MAIN_THREAD)
  await until('the worker has failed', async () => pool.counts.died === 1)
  name = './test-worker.js'
  t.equal((await step()).thread, MAIN_THREAD)
  t.equal(pool.counts.started, 1)
  t.match(warnings, [/cannot start a read worker/])
  clock.advance(RESTART_DELAY_MS)
  await warmUp()
  t.not((await step()).thread, MAIN_THREAD)
})

t.test('a job that fails in a worker is repeated in process, where its error names the file', async t => {
  const { pool, warmUp } = testPool(t)
  await warmUp()
  await t.rejects(stepper(pool, [await openFile(t)])({ readBytes: 100_001 }), /file is truncated/)
  t.match(pool.counts, { failed: 1, died: 0 })
})

t.test('a long job lets short ones pass, and ends when it is cancelled', async t => {
  const { pool, clock, warmUp } = testPool(t)
  await warmUp()
  const step = stepper(pool)
  let isCancelled = false
  const long = step({ gate: sharedNumber() }, 'search', () => isCancelled)
  t.not((await step()).thread, MAIN_THREAD)
  isCancelled = true
  clock.advance(100)
  await t.rejects(long, /cancelled in process/)
})

t.test('after close, running jobs and later ones finish in process', async t => {
  const { pool, warnings, warmUp } = testPool(t)
  await warmUp()
  const step = stepper(pool)
  const gate = sharedNumber()
  const running = step({ gate })
  await step()
  await pool.close()
  Atomics.store(gate, 0, 1)
  t.same([(await running).thread, (await step()).thread, pool.workers, warnings], [0, 0, 0, []])
})

t.test('a file without a descriptor is read in process', async t => {
  const { pool } = testPool(t)
  const output = await stepper(pool, [{ ...(await openFile(t)), descriptor: undefined }])({ readBytes: 3 })
  t.same([output, pool.counts.started], [{ bytes: CONTENT.subarray(0, 3), thread: MAIN_THREAD }, 0])
})

t.test('each kind of job has its own limit, and the owners of waiting jobs take turns', async t => {
  const { readScheduler: scheduler } = createReadResources()
  const started: string[] = []
  const finish: (() => void)[] = []
  const submit = (kind: JobKind, owner: number) =>
    void scheduler.schedule(kind, owner, () => {
      started.push(`${kind} ${owner}`)
      return new Promise<void>(resolve => finish.push(resolve))
    })
  for (let i = 0; i < 100; i++) submit('bulk', 1)
  submit('bulk', 2)
  submit('short', 1)
  t.same(started.splice(0), ['bulk 1', 'bulk 1', 'short 1'])
  t.same(scheduler.stats.waiting, { short: 0, bulk: 99 })
  for (const resolve of finish.splice(0)) resolve()
  await setImmediate()
  t.same(started, ['bulk 1', 'bulk 2'])
})

t.test('the buffers that workers hand over are freed by collections of the young generation', async t => {
  const { pool, warmUp } = testPool(t)
  await warmUp()
  const forcedKinds: number[] = []
  const observer = new PerformanceObserver(list => {
    for (const entry of list.getEntries()) {
      const { kind, flags } = (entry as unknown as { detail: { kind: number; flags: number } }).detail
      if (flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) forcedKinds.push(kind)
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  t.teardown(() => observer.disconnect())
  const job = { task: stepTask, input: { readBytes: CONTENT.length }, files: [await openFile(t)] }
  for (let bytes = 0; bytes < 2.5 * COLLECTED_BYTES; bytes += CONTENT.length) await pool.run(job, 'bulk', 0)
  await until('the collections are reported', () => forcedKinds.length >= 2)
  t.equal(forcedKinds.splice(0).length, 2)

  // V8 turns a request into a full collection if it has been marking the heap, so check the kind when it cannot have been.
  collectGarbage()
  new BufferCollector().count(COLLECTED_BYTES)
  await until('these two are reported', () => forcedKinds.length >= 2)
  t.same(forcedKinds, [constants.NODE_PERFORMANCE_GC_MAJOR, constants.NODE_PERFORMANCE_GC_MINOR])
})
