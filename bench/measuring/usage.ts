import { readdirSync, readFileSync } from 'node:fs'

/** Measures the CPU time that processes and their descendants use from now on. It needs Linux, and omits threads that have ended. */
export class CpuMeter {
  readonly #before: Map<number, number>

  constructor(private readonly pids: readonly number[]) {
    this.#before = threadMicros(pids)
  }

  /** Returns the microseconds used by all threads together, and by the main thread of each process. */
  read(): { all: number; mainThreads: number[] } {
    const now = threadMicros(this.pids)
    const used = (thread: number) => (now.get(thread) ?? 0) - (this.#before.get(thread) ?? 0)
    return { all: sum([...now.keys()].map(used)), mainThreads: this.pids.map(used) }
  }
}

/** Returns the CPU time that a process has used since it started, in milliseconds. */
export function cpuMsSinceStart(pid: number): number {
  return sum([...threadMicros([pid]).values()]) / 1000
}

/** Returns the resident memory of processes and their descendants. Each page that they share among themselves counts once. */
export function residentMegabytes(pids: readonly number[]): number {
  const kilobytes = (pid: number, name: string) =>
    Number(new RegExp(`${name}:\\s+(\\d+)`).exec(readProc(`${pid}/status`))?.[1] ?? 0)
  const own = (pid: number) => {
    const family = withDescendants([pid])
    const shared = family.map(one => kilobytes(one, 'RssFile') + kilobytes(one, 'RssShmem'))
    return sum(family.map(one => kilobytes(one, 'RssAnon'))) + Math.max(...shared)
  }
  return sum(pids.map(own)) / 1024
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function threadMicros(pids: readonly number[]): Map<number, number> {
  const micros = new Map<number, number>()
  for (const pid of withDescendants(pids))
    for (const thread of unlessGone(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const nanos = Number.parseInt(readProc(`${pid}/task/${thread}/schedstat`), 10)
      if (!Number.isNaN(nanos)) micros.set(Number(thread), nanos / 1000)
    }
  return micros
}

function withDescendants(pids: readonly number[]): number[] {
  const children = (pid: number) => readProc(`${pid}/task/${pid}/children`).match(/\d+/g) ?? []
  return pids.flatMap(pid => [pid, ...withDescendants(children(pid).map(Number))])
}

function readProc(path: string): string {
  return unlessGone(() => readFileSync(`/proc/${path}`, 'utf8')) ?? ''
}

/** A thread or process can end between being listed and being read. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}
