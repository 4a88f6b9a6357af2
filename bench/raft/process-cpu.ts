import { readFileSync } from 'node:fs'

const CLOCK_TICK_MICROS = 10_000

/**
 * Returns the user and system CPU time that the processes have used, in microseconds. It comes from /proc and has a resolution of 10 ms.
 */
export function cpuMicros(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuMicrosOf(pid), 0)
}

function cpuMicrosOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * CLOCK_TICK_MICROS
}

/** Measures the CPU usage of idle processes, in milliseconds per second. */
export async function idleCpu(pids: readonly number[], seconds: number): Promise<number> {
  const before = cpuMicros(pids)
  await new Promise(resolve => setTimeout(resolve, seconds * 1000))
  return (cpuMicros(pids) - before) / 1000 / seconds
}
