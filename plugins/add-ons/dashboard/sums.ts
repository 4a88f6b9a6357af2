import type { ConnectionStats, FailedMessages, Handler } from './state.js'

/** Sums the rows that have the same application, context and node. */
export function sumConnections(rows: readonly ConnectionStats[]): ConnectionStats[] {
  return combine(
    rows,
    row => `${row.application}\n${row.context}\n${row.node}`,
    (one, other) => ({
      ...one,
      instances: one.instances + other.instances,
      sentPerSecond: one.sentPerSecond + other.sentPerSecond,
      handledPerSecond: one.handledPerSecond + other.handledPerSecond,
      errorsPerSecond: one.errorsPerSecond + other.errorsPerSecond
    })
  )
}

/** Sums the rows that have the same message name, kind, application and context. */
export function sumHandlers(rows: readonly Handler[]): Handler[] {
  return combine(
    rows,
    row => `${row.name}\n${row.kind}\n${row.application}\n${row.context}`,
    (one, other) => ({
      ...one,
      instances: one.instances + other.instances,
      waiting: (one.waiting ?? 0) + (other.waiting ?? 0),
      count: one.count + other.count,
      errors: one.errors + other.errors,
      perSecond: one.perSecond + other.perSecond,
      totalMs: one.totalMs + other.totalMs,
      p99Ms: Math.max(one.p99Ms, other.p99Ms)
    })
  )
}

/** Sums the rows that have the same message name, kind, reason and context, and keeps the latest error. */
export function sumFailures(rows: readonly FailedMessages[]): FailedMessages[] {
  return combine(
    rows,
    row => `${row.name}\n${row.kind}\n${row.reason}\n${row.context}`,
    (one, other) => ({ ...(one.lastAtMs < other.lastAtMs ? other : one), count: one.count + other.count })
  )
}

/** Merges rows with the same key. The result is sorted by key, so that rows do not move between refreshes. */
function combine<T>(rows: readonly T[], keyOf: (row: T) => string, add: (one: T, other: T) => T): T[] {
  const groups = Map.groupBy(rows, keyOf)
  return [...groups.keys()].sort().map(key => groups.get(key)!.reduce(add))
}
