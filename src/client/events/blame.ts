/** Decides whose fault a failed batch is (ADR 65). Nothing here does I/O. */
import { NewerVersionError } from '../errors.js'

/**
 * - `event`: it would fail on any instance. Only this counts as an attempt, and can park the event.
 * - `instance`: this release does not fit the event or the tables. The segment is offered to another instance.
 * - `database`: the store does not work at the moment.
 * - `contention`: transactions are in each other's way. Batches shrink for a while.
 */
export type Party = 'event' | 'instance' | 'database' | 'contention'

/** Handlers and query builders wrap a driver's errors. The bound ends a cycle. */
const CAUSES_MAX = 10

export interface Evidence {
  /** Whether the error comes from the handler or the schema of an event, rather than from the work around them. Defaults to true. */
  readonly isFromHandler?: boolean
  /** Knows the error codes of its database. */
  readonly store?: { blame?(error: unknown): Party | undefined } | undefined
}

/** Returns who is at fault. An event is blamed only if neither the error nor any of its causes points to another party. */
export function blame(error: unknown, { isFromHandler = true, store }: Evidence = {}): Party {
  for (const cause of causesOf(error)) {
    const party = cause instanceof NewerVersionError ? 'instance' : store?.blame?.(cause)
    if (party !== undefined && party !== 'event') return party
  }
  return isFromHandler ? 'event' : 'database'
}

/** Returns an error and its causes, the outermost first. */
export function causesOf(error: unknown): unknown[] {
  const causes: unknown[] = []
  for (let cause = error; cause != null && causes.length < CAUSES_MAX; cause = Object(cause).cause)
    causes.push(cause)
  return causes
}
