import { readFileSync } from 'node:fs'

/** Each port's share of the unreserved file descriptors. There can be two HTTP ports, and each gets the `http` share. */
const SHARES = { grpc: 0.7, internal: 0.1, http: 0.1 }
const RESERVED_DESCRIPTORS = 4096
/** Event files get this share of the reserved descriptors. The rest are for the journal, state store, reads and outbound connections. */
const CONTEXTS_SHARE = 0.5

let cachedLimit: number | undefined

/** Returns the file descriptor limit of this process (`ulimit -n`), or Infinity if there is none. */
export function fileDescriptorLimit(): number {
  cachedLimit ??= Number(readLimit()) || Number.POSITIVE_INFINITY
  return cachedLimit
}

/**
 * Returns the maximum number of connections for a port. Some descriptors are reserved for the journal, event files, the state store and
 * outbound connections. The reserve is 4,096 or an eighth of the limit, whichever is greater, but at most half of the limit.
 */
export function maxConnectionsForPort(
  port: keyof typeof SHARES,
  descriptors = fileDescriptorLimit()
): number {
  return Math.floor(portDescriptors(descriptors) * SHARES[port])
}

/** Returns how many contexts can keep their active segment open, assuming that every port is at its connection limit. */
export function maxOpenContexts(descriptors = fileDescriptorLimit()): number {
  if (descriptors === Number.POSITIVE_INFINITY) return descriptors
  return Math.floor((descriptors - portDescriptors(descriptors)) * CONTEXTS_SHARE)
}

function portDescriptors(descriptors: number): number {
  return Math.min(Math.max(descriptors / 2, descriptors - RESERVED_DESCRIPTORS), (descriptors * 7) / 8)
}

function readLimit(): unknown {
  try {
    return /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
  } catch {
    // Only Linux has /proc. The diagnostic report is portable but much slower.
    const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } }
    return report.userLimits?.open_files?.soft
  }
}
