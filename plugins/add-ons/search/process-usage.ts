import { readFileSync } from 'node:fs'

/** The resources that a process uses. */
export interface ProcessUsage {
  /** CPU time since the process started. */
  readonly cpuMs: number
  /** Resident set size. */
  readonly rssBytes: number
}

/** Linux reports CPU time in units of 1/USER_HZ seconds, and USER_HZ is 100. */
const TICK_MS = 10

/** Returns the usage of the calling process. */
export function ownUsage(): ProcessUsage {
  const { user, system } = process.cpuUsage()
  return { cpuMs: (user + system) / 1000, rssBytes: process.memoryUsage.rss() }
}

/** Reads the usage of another process from proc(5). Returns undefined if the process has exited, or if the system has no /proc. */
export function usageOf(pid: number): ProcessUsage | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const [userTicks, systemTicks] = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 13)
    const rssKib = /^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]
    if (rssKib === undefined) return undefined
    return { cpuMs: (Number(userTicks) + Number(systemTicks)) * TICK_MS, rssBytes: Number(rssKib) * 1024 }
  } catch {
    return undefined
  }
}
