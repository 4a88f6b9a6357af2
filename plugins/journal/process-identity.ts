import { readFile, readlink } from 'node:fs/promises'
import { hostname } from 'node:os'
import { isProcessRunning } from '../../src/kernel/index.js'

/**
 * Identifies a process in the lock file, where it is stored as JSON. The pid alone is not enough, because pids are reused: a server in a
 * restarted container almost always gets the same pid as its predecessor.
 */
export interface ProcessIdentity {
  readonly pid: number
  /** Start time as reported by the kernel, or empty if unavailable. */
  readonly started: string
  /** Host name, boot id and pid namespace, where available. A process can check another's pid only if both have the same value here. */
  readonly pidScope: string
}

export async function currentProcessIdentity(): Promise<ProcessIdentity> {
  const started = (await readProcessStat(process.pid))?.started ?? ''
  const boot = (await unlessMissing(readFile('/proc/sys/kernel/random/boot_id', 'utf8'))) ?? ''
  const container = (await unlessMissing(readlink('/proc/self/ns/pid'))) ?? ''
  return { pid: process.pid, started, pidScope: [hostname(), boot.trim(), container].join(' ') }
}

/** Returns whether the process is still running. Valid only for a process with the same host, boot and pid namespace as this one. */
export async function isRunning({ pid, started }: ProcessIdentity): Promise<boolean> {
  if (!Number.isInteger(pid) || pid <= 0) return false
  const stat = await readProcessStat(pid)
  if (stat === undefined) return process.platform !== 'linux' && isProcessRunning(pid)
  return stat.state !== 'Z' && stat.started === started
}

/** Returns the members under which a lock file stores the identity. */
export function toStoredIdentity({ pid, started, pidScope }: ProcessIdentity) {
  return { pid, started, place: pidScope }
}

/** Parses the content of a lock file. Returns undefined if it is invalid, for example after an interrupted write. */
export function parseIdentity(content: string): ProcessIdentity | undefined {
  let value: unknown
  try {
    value = JSON.parse(content)
  } catch {
    return undefined
  }
  if (typeof value !== 'object' || value === null) return undefined
  const { pid, started = '', place: pidScope = '' } = value as Record<string, unknown>
  if (typeof pid !== 'number' || typeof started !== 'string' || typeof pidScope !== 'string') return undefined
  return { pid, started, pidScope }
}

/** Returns the state and start time of a process (fields 3 and 22 of `stat` in proc(5)). */
async function readProcessStat(
  pid: number
): Promise<{ readonly state: string; readonly started: string } | undefined> {
  const stat = await unlessMissing(readFile(`/proc/${pid}/stat`, 'utf8'))
  if (stat === undefined) return undefined
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return { state: fields[0] ?? '', started: fields[19] ?? '' }
}

/** Resolves to undefined if the process has exited in the meantime (ESRCH), or if /proc is unavailable. */
function unlessMissing(text: Promise<string>): Promise<string | undefined> {
  return text.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ESRCH' || error.code === 'EACCES') return undefined
    throw error
  })
}
