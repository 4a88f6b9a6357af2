import { readFileSync } from 'node:fs'

/** How the ports share the descriptors that are not kept for files. There can be two HTTP ports. */
const SHARES = { grpc: 0.7, internal: 0.1, http: 0.1 }
const RESERVE_WANTED = 4096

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
  const forPorts = Math.min(Math.max(descriptors / 2, descriptors - RESERVE_WANTED), (descriptors * 7) / 8)
  return Math.floor(forPorts * SHARES[port])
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
