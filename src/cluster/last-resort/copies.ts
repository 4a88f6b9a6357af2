import type { ContextCheckpoint } from '../../eventstore/index.js'
import type { ContextRecord } from '../catalogue/records.js'
import type { ClusterOptions } from '../cluster-options.js'
import type { KeptCopies } from '../local/kept-copies.js'

/** What a node has of a context. */
export interface Copy {
  readonly context: string
  /** −1: no events. */
  readonly lastToken: number
  /** The highest timestamp that an application gave to an event, in milliseconds since the epoch. */
  readonly newestEventMs?: number
  /** The end of its log. */
  readonly lastEntry: { readonly index: number; readonly term: number }
  /** Entries after `lastToken` that may or may not have been confirmed. They count as confirmed if this copy continues. */
  readonly undecidedEntries: number
  /** Retention has left old events to a SECONDARY. */
  readonly hasDroppedEvents?: true
  /** The numbers are those of the last checkpoint, and the files may have more events. */
  readonly isJournalLost?: true
}

type Sources = Pick<ClusterOptions, 'eventStore' | 'consensus'> & { readonly kept: KeptCopies }

/** The copies on this node that could continue alone. Damaged ones, and those that have received nothing yet, are left out. */
export function ownCopies(records: readonly ContextRecord[], sources: Sources): Copy[] {
  return records.flatMap(record =>
    sources.kept.has(record) ? keptCopy(record, sources) : (runningCopy(record, sources) ?? [])
  )
}

/** As in an election (Raft 5.4.1): the log with the later end has everything that is confirmed in the other one. */
export function isAhead({ lastEntry: one }: Copy, { lastEntry: other }: Copy): boolean {
  return one.term === other.term ? one.index > other.index : one.term > other.term
}

function keptCopy({ name, group }: ContextRecord, { eventStore }: Sources): Copy {
  const { position, payload } = eventStore.checkpointer.newest(group)!
  return {
    context: name,
    lastToken: (payload as ContextCheckpoint).segments.nextToken - 1,
    lastEntry: { index: position.index, term: position.term },
    undecidedEntries: 0,
    isJournalLost: true
  }
}

function runningCopy({ name, group }: ContextRecord, { eventStore, consensus }: Sources): Copy | undefined {
  const status = consensus.status(group)
  if (status === undefined || status.last === 0 || status.role === 'fatal' || status.role === 'removed')
    return undefined
  if (!eventStore.has(name) || eventStore.refused.has(name)) return undefined
  const store = eventStore.get(name)
  const newestEventMs = store.state.index.active.timestampMaxMs
  return {
    context: name,
    lastToken: store.lastToken(),
    ...(newestEventMs > 0 && { newestEventMs }),
    ...(store.state.segments.old.dropped.length > 0 && { hasDroppedEvents: true }),
    lastEntry: { index: status.last, term: status.lastTerm },
    undecidedEntries: status.last - status.applied
  }
}
