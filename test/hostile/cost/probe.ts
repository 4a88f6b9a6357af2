/**
 * Preloaded into the node under attack. It measures the CPU time of the main thread between two timers, which other processes on the
 * machine cannot inflate, and responds to each line on a Unix socket with a `Reading`. Linux only.
 */
import { openSync, readFileSync, readSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { isMainThread } from 'node:worker_threads'

/** `idle` waits until the event loop has little to do. `collect` also collects garbage, and measures the live memory. */
export type ProbeCommand = 'idle' | 'collect'

/** The maximums cover the time since the previous reading. */
export interface Reading {
  /** The most CPU time that one event loop iteration took, give or take the sampling interval. */
  readonly stallMs: number
  readonly peakResidentBytes: number
  /** The JavaScript heap and its buffers. Includes garbage unless the command was `collect`. */
  readonly liveBytes: number
}

const SAMPLE_INTERVAL_MS = 5
const IDLE_WINDOW_MS = 10
const IDLE_TIMEOUT_MS = 5_000

function start(socketPath: string): void {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const schedstat = openSync('/proc/thread-self/schedstat', 'r')
  const buffer = Buffer.alloc(64)
  const cpuMs = () =>
    Number.parseInt(buffer.toString('latin1', 0, readSync(schedstat, buffer, 0, buffer.length, 0)), 10) / 1e6
  let lastMs = cpuMs()
  let stallMs = 0
  setInterval(() => {
    const nowMs = cpuMs()
    stallMs = Math.max(stallMs, nowMs - lastMs)
    lastMs = nowMs
  }, SAMPLE_INTERVAL_MS).unref()

  async function read(command: ProbeCommand): Promise<Reading> {
    await untilIdle()
    const peakResidentBytes =
      1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))![1])
    // Buffers are freed concurrently, and the second collection waits for that.
    for (let i = 0; command === 'collect' && i < 2; i++) collectGarbage()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    const reading = { stallMs, peakResidentBytes, liveBytes: heapUsed + arrayBuffers }
    // Resets VmHWM; see proc(5).
    writeFileSync('/proc/self/clear_refs', '5')
    stallMs = 0
    lastMs = cpuMs()
    return reading
  }

  createServer(socket => {
    socket.on('error', () => {})
    socket.once('data', async line =>
      socket.end(JSON.stringify(await read(`${line}`.trim() as ProbeCommand)))
    )
  })
    .listen(socketPath)
    .unref()
}

async function untilIdle(): Promise<void> {
  for (const endMs = Date.now() + IDLE_TIMEOUT_MS; Date.now() < endMs;) {
    const before = performance.eventLoopUtilization()
    await setTimeout(IDLE_WINDOW_MS)
    if (performance.eventLoopUtilization(before).utilization < 0.5) return
  }
}

const socketPath = process.env.COST_PROBE_SOCKET
// The node's child processes inherit NODE_OPTIONS, and must not start a probe of their own.
delete process.env.COST_PROBE_SOCKET
if (socketPath !== undefined && isMainThread) start(socketPath)
