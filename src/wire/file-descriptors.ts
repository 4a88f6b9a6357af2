import { readFileSync } from 'node:fs'

/** How the ports share the descriptors that are not kept for files. There can be two HTTP ports. */
const SHARES = { grpc: 0.7, internal: 0.1, http: 0.1 }
const RESERVE_WANTED = 4096
/** The rest of the reserve is for journal, state, reads and outgoing connections. */
const CONTEXTS_SHARE = 0.5

let limitOfProcess: number | undefined

/** How many files and connections this process may have open (`ulimit -n`); Infinity if the system names no limit. */
export function descriptorsMax(): number {
  limitOfProcess ??= Number(readLimit()) || Number.POSITIVE_INFINITY
  return limitOfProcess
}

/**
 * The most connections that a port may accept. Even with all ports full, descriptors are left for journal, events, state and
 * outgoing connections: half of a small limit, else 4,096 or an eighth, whichever is more.
 */
export function affordableConnections(port: keyof typeof SHARES, descriptors = descriptorsMax()): number {
  return Math.floor(forPorts(descriptors) * SHARES[port])
}

/** The most contexts that can keep their newest event file open while all ports are full. */
export function affordableContexts(descriptors = descriptorsMax()): number {
  if (descriptors === Number.POSITIVE_INFINITY) return descriptors
  return Math.floor((descriptors - forPorts(descriptors)) * CONTEXTS_SHARE)
}

function forPorts(descriptors: number): number {
  return Math.min(Math.max(descriptors / 2, descriptors - RESERVE_WANTED), (descriptors * 7) / 8)
}

function readLimit(): unknown {
  try {
    return /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
  } catch {
    // Only Linux has that file. The report takes much longer.
    const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } }
    return report.userLimits?.open_files?.soft
  }
}
