import { readdirSync, readFileSync } from 'node:fs'

export interface Row {
  readonly scenario: string
  readonly case: string
  readonly perSecond: number
  readonly p50Ms?: number
  readonly p99Ms?: number
  /** Server CPU time per operation in microseconds, if the server's process id is known. */
  readonly serverMicros?: number
  readonly serverMegabytes?: number
}

export interface Load {
  readonly inFlight: number
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly serverPid: number | undefined
}

/**
 * Keeps `inFlight` operations in progress, and measures those that start during the measurement window. None is in progress at
 * either end of the measurement, so the server's CPU time covers exactly these operations, even if the window is short.
 */
export async function measure(
  scenario: string,
  name: string,
  load: Load,
  operation: () => Promise<void>
): Promise<Row> {
  await repeat(operation, load.inFlight, load.warmUpSeconds)
  const cpuBefore = threadCpuMicros(load.serverPid)
  const startedMs = performance.now()
  const latenciesMs = await repeat(operation, load.inFlight, load.seconds)
  const elapsedSeconds = (performance.now() - startedMs) / 1000
  const cpuAfter = threadCpuMicros(load.serverPid)
  latenciesMs.sort((a, b) => a - b)
  const count = latenciesMs.length
  return {
    scenario,
    case: name,
    perSecond: count / elapsedSeconds,
    p50Ms: latenciesMs[Math.floor(count * 0.5)] ?? 0,
    p99Ms: latenciesMs[Math.floor(count * 0.99)] ?? 0,
    ...serverStats(cpuBefore, cpuAfter, count, load.serverPid)
  }
}

/** Repeats an operation in `inFlight` concurrent loops, and returns the latencies in milliseconds. */
async function repeat(operation: () => Promise<void>, inFlight: number, seconds: number): Promise<number[]> {
  const latenciesMs: number[] = []
  const endMs = performance.now() + 1000 * seconds
  const loop = async () => {
    for (let startedMs = performance.now(); startedMs < endMs; startedMs = performance.now()) {
      await operation()
      latenciesMs.push(performance.now() - startedMs)
    }
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
  return latenciesMs
}

/** Counts the messages that a running stream delivers during the measurement window. */
export async function measureStream(
  scenario: string,
  name: string,
  load: Load,
  delivered: () => number
): Promise<Row> {
  await delay(load.warmUpSeconds)
  const cpuBefore = threadCpuMicros(load.serverPid)
  const before = delivered()
  const startedMs = performance.now()
  await delay(load.seconds)
  const count = delivered() - before
  const elapsedSeconds = (performance.now() - startedMs) / 1000
  return {
    scenario,
    case: name,
    perSecond: count / elapsedSeconds,
    ...serverStats(cpuBefore, threadCpuMicros(load.serverPid), count, load.serverPid)
  }
}

export function table(rows: readonly Row[]): string {
  const head = ['scenario', 'case', 'per s', 'p50 ms', 'p99 ms', 'server us', 'server MB']
  const cells = rows.map(row => [
    row.scenario,
    row.case,
    Math.round(row.perSecond).toLocaleString('en'),
    row.p50Ms?.toFixed(3) ?? '',
    row.p99Ms?.toFixed(3) ?? '',
    row.serverMicros?.toFixed(1) ?? '',
    row.serverMegabytes?.toFixed(0) ?? ''
  ])
  const widths = head.map((title, i) => Math.max(title.length, ...cells.map(row => row[i]!.length)))
  const line = (row: readonly string[]) =>
    row.map((cell, i) => (i < 2 ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!))).join('  ')
  return [line(head), ...cells.map(line)].join('\n')
}

function serverStats(
  before: number | undefined,
  after: number | undefined,
  count: number,
  pid: number | undefined
) {
  if (before === undefined || after === undefined) return {}
  return { serverMicros: (after - before) / Math.max(1, count), serverMegabytes: residentMegabytes(pid!) }
}

/** Returns the CPU time that a process has used, in microseconds. It comes from /proc and has a resolution of 10 ms. */
export function cpuMicros(pid: number | undefined): number | undefined {
  if (pid === undefined) return undefined
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10_000
}

/** Like `cpuMicros`, with the scheduler's resolution. It omits threads that have ended, so use it only under a steady load. */
function threadCpuMicros(pid: number | undefined): number | undefined {
  if (pid === undefined) return undefined
  const nanosOf = (thread: string) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10)
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanosOf(thread), 0) / 1000
}

export function residentMegabytes(pid: number): number {
  const match = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  return Number(match?.[1]) / 1024
}

function delay(seconds: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, seconds * 1000))
}

export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!
}
