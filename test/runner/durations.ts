// test/durations.tsv: how long each file took when it was last recorded. The runner starts the longest files first.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { repository } from '../support/repository.js'

export interface Duration {
  readonly seconds: number
  /** Includes the processes that the file has started, and hardly depends on what else the machine is doing. */
  readonly cpuSeconds: number
}

const TABLE = join(repository, 'test', 'durations.tsv')
const HEADER = 'seconds\tCPU seconds\tfile'
/** Shorter files would only add noise to the table's history. */
const RECORDED_SECONDS_MIN = 2

/** Returns the recorded durations by file. */
export function readDurations(): Map<string, Duration> {
  const [, ...rows] = readFileSync(TABLE, 'utf8').trimEnd().split('\n')
  return new Map(
    rows
      .map(row => row.split('\t'))
      .map(([seconds, cpuSeconds, file]) => [
        file!,
        { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) }
      ])
  )
}

/** Replaces the rows of the measured files, and drops those of files that no longer exist. */
export function recordDurations(measured: ReadonlyMap<string, Duration>): void {
  const rows = [...new Map([...readDurations(), ...measured])]
    .filter(([file, { seconds }]) => seconds >= RECORDED_SECONDS_MIN && existsSync(join(repository, file)))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([file, { seconds, cpuSeconds }]) => `${Math.round(seconds)}\t${Math.round(cpuSeconds)}\t${file}`)
  writeFileSync(TABLE, `${[HEADER, ...rows].join('\n')}\n`)
}

/** Returns the CPU time of a process and of its descendants that have ended, or 0 without Linux's /proc. See proc_pid_stat(5). */
export function cpuSecondsOf(pid: number): number {
  const TICKS_PER_SECOND = 100
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)!.split(' ')
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND
  } catch {
    return 0
  }
}
