import { execFileSync } from 'node:child_process'
import t from 'tap'

const MODULE = new URL('../../src/cli/heap-limits.js', import.meta.url)

/** Allocates objects that survive, and runs the timer between steps. Prints the peak size of the young generation in MiB. */
const PROGRAM = `
  import { getHeapSpaceStatistics } from 'node:v8'
  import { limitYoungGeneration } from '${MODULE}'
  let tick
  globalThis.setInterval = callback => ({ unref: () => (tick = callback) })
  limitYoungGeneration()
  const kept = []
  let bytes = 0
  for (let step = 0; step < 1500; step++) {
    kept.push(Array(10_000).fill(step))
    tick?.()
    bytes = Math.max(bytes, getHeapSpaceStatistics().find(space => space.space_name === 'new_space').space_size)
  }
  process.stdout.write(String(bytes / 2 ** 20))`

function youngMegabytes(options: readonly string[], NODE_OPTIONS = ''): number {
  return Number(
    execFileSync(process.execPath, [...options, '--input-type=module', '-e', PROGRAM], {
      env: { NODE_OPTIONS }
    })
  )
}

t.test('the young generation stays small, unless the operator has chosen its size', async t => {
  t.ok(youngMegabytes([]) <= 42)
  t.ok(youngMegabytes(['--max-semi-space-size=32']) > 42)
  t.ok(youngMegabytes([], '--max_semi_space_size=32') > 42)
})

/** Frees 400 MB of objects, and then allocates buffers. Prints the flags, the MiB that were returned, and the heap limits of new workers. */
const FLOODS = `
  import { once } from 'node:events'
  import { syncBuiltinESMExports } from 'node:module'
  import { setImmediate } from 'node:timers/promises'
  import v8 from 'node:v8'
  import { Worker } from 'node:worker_threads'
  import { releaseSparePages } from '${MODULE}'
  const report = 'require("worker_threads").parentPort.postMessage(require("v8").getHeapStatistics().heap_size_limit)'
  const workerLimit = () => once(new Worker(report, { eval: true, execArgv: [] }), 'message')
  const before = await workerLimit()
  const flags = []
  const { setFlagsFromString } = v8
  v8.setFlagsFromString = flag => flags.push(flag) && setFlagsFromString(flag)
  syncBuiltinESMExports()
  let tick
  globalThis.setInterval = callback => ({ unref: () => (tick = callback) })
  releaseSparePages()
  const kept = Array.from({ length: 5000 }, () => Array(10_000).fill(0))
  tick()
  const peakBytes = process.memoryUsage.rss()
  kept.length = 0
  gc()
  gc()
  for (let step = 0; step < 500; step++) {
    tick()
    kept[step % 100] = Buffer.allocUnsafe(2 ** 20)
    await setImmediate()
  }
  const megabytes = (peakBytes - process.memoryUsage.rss()) / 2 ** 20
  process.stdout.write(JSON.stringify({ flags, megabytes, before, after: await workerLimit() }))`

t.test(
  'a busy process returns the pages that a flood of objects has left behind',
  { skip: process.platform !== 'linux' && 'other systems reclaim pages lazily' },
  async t => {
    const options = ['--expose-gc', '--input-type=module', '-e', FLOODS]
    const { flags, megabytes, before, after } = JSON.parse(
      `${execFileSync(process.execPath, options, { env: {} })}`
    )
    t.ok(megabytes > 200, `${megabytes} MiB were returned`)
    t.same(flags, ['--optimize-for-size', '--no-optimize-for-size'], 'V8 favours size only once')
    t.same(after, before, 'later workers are not affected')
  }
)
