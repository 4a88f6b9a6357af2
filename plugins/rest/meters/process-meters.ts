import { readdirSync } from 'node:fs'
import { availableParallelism, cpus, loadavg } from 'node:os'
import { memoryUsage } from 'node:process'
import { getHeapStatistics } from 'node:v8'
import {
  type Clock,
  counter,
  DurationHistogram,
  gauge,
  histogram,
  type KernelInfo,
  LOG_LEVELS,
  type LoggerControl,
  type Measurement,
  type MetricsSource,
  type Timer
} from '../../../src/kernel/index.js'
import { fileDescriptorLimit } from '../../../src/wire/index.js'

/** Reports process and system metrics, under the names that dashboards for Axon Server use. */
export function processMeters({ startedAtMs }: KernelInfo): MetricsSource {
  const ownUsage = recentUsage(ownTimes)
  const machineUsage = recentUsage(machineTimes)
  const loopUsage = recentUsage(loopTimes)
  return {
    *measurements() {
      yield gauge(
        'process.cpu.usage',
        'Recent CPU usage of this process across all CPUs, from 0 to 1',
        ownUsage()
      )
      yield gauge('process.uptime', 'Time since this process started', process.uptime(), {}, 'seconds')
      yield gauge(
        'process.start.time',
        'Start time of this process since the Unix epoch',
        startedAtMs / 1000,
        {},
        'seconds'
      )
      yield* openFiles()
      yield gauge('system.cpu.count', 'Number of CPUs available to this process', availableParallelism())
      yield gauge('system.cpu.usage', 'Recent CPU usage of the whole system, from 0 to 1', machineUsage())
      yield gauge('system.load.average.1m', 'System load average over the last minute', loadavg()[0]!)
      yield* memory()
      yield gauge('myelin.loop.utilization', 'Recent event loop utilization, from 0 to 1', loopUsage())
    }
  }
}

/** Reports memory usage. `heap` is the memory that V8 manages; message buffers and caches are outside the heap. */
function* memory(): Iterable<Measurement> {
  const { heapUsed, heapTotal, external, rss } = memoryUsage()
  const heapMax = getHeapStatistics().heap_size_limit
  const heap = { area: 'heap', id: 'v8' }
  const buffers = { area: 'nonheap', id: 'buffers' }
  yield gauge('jvm.memory.used', 'Memory in use', heapUsed, heap, 'bytes')
  yield gauge('jvm.memory.used', 'Memory in use', external, buffers, 'bytes')
  yield gauge('jvm.memory.committed', 'Memory allocated', heapTotal, heap, 'bytes')
  yield gauge('jvm.memory.committed', 'Memory allocated', external, buffers, 'bytes')
  yield gauge('jvm.memory.max', 'Maximum memory, or -1 if unlimited', heapMax, heap, 'bytes')
  yield gauge('jvm.memory.max', 'Maximum memory, or -1 if unlimited', -1, buffers, 'bytes')
  yield gauge('myelin.process.resident', 'Resident set size of this process', rss, {}, 'bytes')
}

/** Reports file descriptor usage, which is available only on Linux. */
function* openFiles(): Iterable<Measurement> {
  try {
    const open = readdirSync('/proc/self/fd').length
    const limit = fileDescriptorLimit()
    yield gauge('process.files.open', 'Open file descriptors, including sockets', open, {}, 'files')
    if (Number.isFinite(limit))
      yield gauge('process.files.max', 'Maximum number of open file descriptors', limit, {}, 'files')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'ENOENT' && code !== 'EACCES' && code !== 'EMFILE') throw error
  }
}

/** Cumulative busy time and available time, in milliseconds. */
interface Times {
  readonly used: number
  readonly available: number
}

function ownTimes(): Times {
  const { user, system } = process.cpuUsage()
  return { used: (user + system) / 1000, available: performance.now() * availableParallelism() }
}

function machineTimes(): Times {
  let used = 0
  let idle = 0
  for (const { times } of cpus()) {
    used += times.user + times.nice + times.sys + times.irq
    idle += times.idle
  }
  return { used, available: used + idle }
}

function loopTimes(): Times {
  const { active, idle } = performance.eventLoopUtilization()
  return { used: active, available: active + idle }
}

const SAMPLE_MS_MIN = 1000

/**
 * Returns a function that reports the usage since its previous call. Calls in quick succession get the same value, because several clients
 * may be reading the metrics.
 */
function recentUsage(read: () => Times): () => number {
  let before = read()
  let usage = before.available > 0 ? before.used / before.available : 0
  return () => {
    const now = read()
    const availableMs = now.available - before.available
    if (availableMs < SAMPLE_MS_MIN) return usage
    usage = Math.min(1, (now.used - before.used) / availableMs)
    before = now
    return usage
  }
}

/** Reports the number of log records by level, for alerting. */
export function logMeters(logging: Pick<LoggerControl, 'records' | 'droppedRecords'>): MetricsSource {
  return {
    *measurements() {
      for (const level of LOG_LEVELS) {
        if (level === 'OFF' || level === 'FATAL') continue
        const value = logging.records().get(level) ?? 0
        const tags = { level: level.toLowerCase() }
        yield counter('logback.events', 'Log records written', value, tags)
      }
      const help = 'Log records dropped because standard output or the log file could not accept them'
      yield counter('myelin.log.dropped', help, logging.droppedRecords())
    }
  }
}

const INTERVAL_MS = 50

/** Measures how long the event loop is blocked, by how late a timer fires. Every call on this node waits about that long. */
export class LoopDelay implements MetricsSource {
  readonly #delays = new DurationHistogram()
  #timer: Timer

  constructor(private readonly clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#timer = this.#schedule()
  }

  *measurements(): Iterable<Measurement> {
    yield histogram('myelin.loop.delay', 'Event loop delay: how late a 50 ms timer fires', this.#delays)
  }

  close(): void {
    this.#timer.cancel()
  }

  #schedule(): Timer {
    const dueMs = this.clock.monotonicMs() + INTERVAL_MS
    return this.clock.after(INTERVAL_MS, () => {
      this.#delays.record(Math.max(0, this.clock.monotonicMs() - dueMs))
      this.#timer = this.#schedule()
    })
  }
}
