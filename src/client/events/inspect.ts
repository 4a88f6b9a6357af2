/**
 * Reads what became of an append whose outcome is unknown. The first event that trips the append's guard decides: if it is one of the
 * append's own, the append is stored, and otherwise no attempt can ever be. This holds for any prefix of the log, so a replica that lags
 * can make an append seem absent, but never stored or conflicting.
 */
import { ConflictError, conditionError } from '../errors.js'
import type { AggregatePosition } from '../types.js'
import type { EncodedCriteria } from './criteria.js'
import type { Reader } from './reader.js'
import type { Guard } from './transaction.js'

export type Finding =
  | { readonly is: 'stored'; readonly marker: number | undefined }
  | { readonly is: 'conflicting'; readonly error: ConflictError }
  /** No attempt has been seen, and another one is safe. */
  | { readonly is: 'absent' }
  /** No attempt has been seen, but one could be stored where it does not trip the guard. */
  | { readonly is: 'unguarded' }

interface Search {
  readonly reader: Reader
  readonly ids: readonly string[]
  /** No attempt is stored before this position. */
  readonly floor: number
  readonly signal: AbortSignal | undefined
}

export function inspect(guard: Guard, search: Search): Promise<Finding> {
  return 'aggregates' in guard
    ? inspectAggregates(guard.aggregates, search)
    : inspectCondition(guard.criteria, guard.marker, search)
}

async function inspectCondition(criteria: EncodedCriteria, marker: number, search: Search): Promise<Finding> {
  const { reader, ids, floor, signal } = search
  const indexes = new Map(ids.map((id, i) => [id, i]))
  // A marker may have been beyond the head, in which case an attempt is stored before it.
  const events = reader.source(criteria, Math.min(marker, floor), signal)
  for await (const { id, position } of events) {
    const index = indexes.get(id)
    if (index !== undefined) return { is: 'stored', marker: position - index + ids.length }
    if (position >= marker) return { is: 'conflicting', error: conditionError() }
  }
  return { is: events.marker >= marker ? 'absent' : 'unguarded' }
}

async function inspectAggregates(aggregates: readonly AggregatePosition[], search: Search): Promise<Finding> {
  const ids = new Set(search.ids)
  let isGuarded = true
  for (const { type, id, sequence } of aggregates) {
    // In a DCB context, an aggregate may start at 1. If that event is the first of the context, it gets the number 0 and guards nothing.
    const mayStartAtZero = sequence === 1
    let isEmpty = true
    for await (const event of search.reader.aggregate(
      id,
      mayStartAtZero ? 0 : sequence,
      false,
      search.signal
    )) {
      if (ids.has(event.id)) return { is: 'stored', marker: undefined }
      isEmpty = false
      // A DCB context may also return events that merely have the id as the value of another tag.
      if (event.aggregate.sequence < sequence || event.aggregate.type !== type) continue
      const message = `Aggregate ${id} already has an event with the number ${event.aggregate.sequence}. Read it again`
      return { is: 'conflicting', error: new ConflictError(message) }
    }
    if (mayStartAtZero && isEmpty) isGuarded = false
  }
  return { is: isGuarded ? 'absent' : 'unguarded' }
}
