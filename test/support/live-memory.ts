import assert from 'node:assert'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { limitBufferPool } from '../../src/cli/server-process.js'
import { systemClock, yieldToEventLoop } from '../../src/kernel/index.js'
import { sharesProcess } from '../runner/test-kinds.js'

// Earlier files would leave garbage and compiled code behind, whose release could hide a leak.
assert(
  !sharesProcess(process.argv[1]!.replace(/\.js$/, '.ts')),
  'a file that measures memory must have .isolated. in its name'
)
// What a buffer pins must be the same as in a server.
limitBufferPool()
setFlagsFromString('--expose-gc')
/** Runs a full garbage collection. */
export const collectGarbage = runInNewContext('gc') as () => void

/** Returns the size of this process's heap and buffers, after collecting the garbage. */
export async function liveBytes(): Promise<number> {
  await yieldToEventLoop(systemClock)
  // Buffers are freed concurrently, and the second collection waits for that.
  for (let i = 0; i < 2; i++) collectGarbage()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}
