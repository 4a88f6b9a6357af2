import { execFileSync } from 'node:child_process'
import t from 'tap'

/** Allocates objects that survive, and runs the timer between steps. Prints the peak size of the young generation in MiB. */
const PROGRAM = `
  import { getHeapSpaceStatistics } from 'node:v8'
  import { limitYoungGeneration } from '${new URL('../../src/cli/heap-limits.js', import.meta.url)}'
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
