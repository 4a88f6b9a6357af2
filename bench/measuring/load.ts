import { setTimeout as delay } from 'node:timers/promises'
import { quantile, type Sample } from './rounds.js'
import { CpuMeter, sum } from './usage.js'

/** Work to repeat on a system. */
export interface Load {
  /** Performs one operation for one of the `inFlight` loops, and rejects if its result is wrong. */
  readonly operation: (loop: number) => Promise<unknown>
  readonly inFlight: number
  /** The number of events in one operation, if rates and CPU times are per event. */
  readonly events?: number | undefined
  /** The server processes, starting with the leader. */
  readonly pids: readonly number[]
}

/**
 * Keeps `inFlight` operations in progress for a number of seconds, or until a promise settles. None is in progress at either end of the
 * measurement, so the CPU time covers exactly these operations, even in a short window.
 */
export function closedLoop(load: Load, duration: number | Promise<unknown>): Promise<Sample> {
  return observe(load, async latenciesMs => {
    let endMs = typeof duration === 'number' ? performance.now() + 1000 * duration : Number.POSITIVE_INFINITY
    const repeat = async (loop: number) => {
      let startedMs = performance.now()
      do {
        await load.operation(loop)
        const nowMs = performance.now()
        latenciesMs.push(nowMs - startedMs)
        startedMs = nowMs
      } while (startedMs < endMs)
    }
    const loops = Array.from({ length: load.inFlight }, (_, loop) => repeat(loop))
    await Promise.all([...loops, typeof duration !== 'number' && duration.finally(() => (endMs = 0))])
  })
}

/** Starts an operation every `intervalMs` until a promise settles, whether or not earlier ones have finished. A stall thus counts in full. */
export function openLoop(load: Load, intervalMs: number, duration: Promise<unknown>): Promise<Sample> {
  return observe(load, async latenciesMs => {
    let isOver = false
    const pending = [duration.finally(() => (isOver = true))]
    while (!isOver) {
      const startedMs = performance.now()
      pending.push(load.operation(0).then(() => latenciesMs.push(performance.now() - startedMs)))
      // Failures are reported below.
      for (const promise of pending.slice(-2)) promise.catch(() => (isOver = true))
      await delay(intervalMs)
    }
    await Promise.all(pending)
  })
}

async function observe(load: Load, run: (latenciesMs: number[]) => Promise<void>): Promise<Sample> {
  const latenciesMs: number[] = []
  const meter = new CpuMeter(load.pids)
  const clientBefore = process.cpuUsage()
  const startedMs = performance.now()
  await run(latenciesMs)
  const seconds = (performance.now() - startedMs) / 1000
  const client = process.cpuUsage(clientBefore)
  const { all, mainThreads } = meter.read()
  const count = latenciesMs.length * (load.events ?? 1)
  return {
    perSecond: count / seconds,
    p50Ms: quantile(latenciesMs, 0.5),
    p99Ms: quantile(latenciesMs, 0.99),
    cpuMicros: all / count,
    mainMicros: (mainThreads[0] ?? 0) / count,
    ...(mainThreads.length > 1 && { otherMainMicros: sum(mainThreads.slice(1)) / count }),
    clientMicros: (client.user + client.system) / count
  }
}

/** Measures how long some work takes. */
export async function timed(work: () => Promise<unknown>): Promise<{ elapsedMs: number }> {
  const startedMs = performance.now()
  await work()
  return { elapsedMs: performance.now() - startedMs }
}
