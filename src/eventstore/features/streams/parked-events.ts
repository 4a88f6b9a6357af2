import { shareOf } from '../../../kernel/index.js'
import type { ServerError } from '../../../wire/index.js'
import { PARKED_ERROR_BYTES_MAX, retainedText } from './retained-text.js'
import { invalidRequestError, quoteTruncated } from './stream-errors.js'
import { rescheduled, type StreamRecord, withProgress } from './stream-record.js'
import type { ParkedEvent } from './stream-summary.js'

/** The most parked events of all streams of a context. Every replica keeps them in memory. */
const CONTEXT_PARKED_MAX = 10_000
/** How many tokens of earlier discards a stream keeps besides those of the latest. */
const DISCARDED_MAX = 100
/** Stands for all parked events of a stream. */
const ALL = -1

/** A request to park an event. `parkedMax` is the proposer's limit, so that replicas with different settings reach the same result. */
export interface Skip {
  readonly segment: number
  readonly token: number
  readonly parkedMax: number
  /** Set if the stream keeps the order of the event's sequence key. */
  readonly keyHash?: number | undefined
}

/**
 * Returns the record with one segment moved past an event, and the event parked. Returns AXONIQ-2311 unless the event is the segment's
 * isolated suspect, or if a limit is reached. Skipping an event again only ends the retries that its client has asked for.
 */
export function parkEvent(
  record: StreamRecord,
  { segment, token, parkedMax, keyHash }: Skip,
  context: { readonly nowMs: number; readonly records: readonly StreamRecord[]; readonly hasShares: boolean }
): StreamRecord | ServerError {
  const { generation, stalls, errors, parked = [] } = record
  const refuse = (reason: string) =>
    invalidRequestError(
      `Segment ${segment} of ${quoteTruncated(record.id)} did not skip event ${token}. ${reason}`
    )
  const others = parked.filter(event => event.token !== token)
  const suspect = stalls?.[segment]?.suspect
  const known = parked.find(event => event.token === token)
  if (known?.retryAtMs !== undefined) {
    const ended = rescheduled(known, false, {})
    return { ...record, parked: parked.map(event => (event === known ? ended : event)) }
  }
  if (suspect?.token !== token)
    return known ? record : refuse('It is not stuck at that event; see "myelin streams"')
  if (!suspect.isIsolated)
    return refuse(
      'The cause may be a later event of its batch, which is now being delivered one event at a time. Try again shortly, and restart the application if its handler hangs'
    )
  const total = countParked(context.records)
  if (others.length >= parkedMax || total >= CONTEXT_PARKED_MAX)
    return refuse(
      `A stream may have ${parkedMax} parked events (myelin.streams.parked-max), and a context ${CONTEXT_PARKED_MAX}. Retry or discard some first`
    )
  const { owner } = record.definition
  const own = countParked(context.records.filter(({ definition }) => definition.owner === owner))
  if (context.hasShares && owner !== undefined && own >= shareOf(CONTEXT_PARKED_MAX, total - own))
    return refuse(
      `${owner} has used up its share of the ${CONTEXT_PARKED_MAX} parked events of the context. Retry or discard some first`
    )
  const { type, id, attempts } = suspect
  const error = retainedText(errors[segment] ?? '', PARKED_ERROR_BYTES_MAX)
  const event = { token, type, id, segment, attempts, error, parkedAtMs: context.nowMs, isRetrying: false }
  others.push(keyHash === undefined ? event : { ...event, keyHash })
  const skipped = withProgress(record, [{ generation, segment, position: token, error: '' }])
  return { ...skipped, parked: others.sort((a, b) => a.token - b.token) }
}

/** Returns how many more events a stream may park under the limits of `parkEvent`, given its own count, its owner's and the context's. */
export function roomFor(
  counts: { readonly stream: number; readonly owner: number | undefined; readonly context: number },
  parkedMax: number
): number {
  const { stream, owner, context } = counts
  const share =
    owner === undefined ? CONTEXT_PARKED_MAX : shareOf(CONTEXT_PARKED_MAX, context - owner) - owner
  return Math.min(parkedMax - stream, CONTEXT_PARKED_MAX - context, share)
}

function countParked(records: readonly StreamRecord[]): number {
  return records.reduce((sum, { parked }) => sum + (parked?.length ?? 0), 0)
}

/** Returns the record with one parked event, or all for token -1, removed or marked for a retry. Returns AXONIQ-2311 for an unknown token. */
export function changeParked(
  record: StreamRecord,
  { kind, token }: { readonly kind: 'retry' | 'discard'; readonly token: number }
): StreamRecord | ServerError {
  if (token !== ALL && !record.parked?.some(event => event.token === token))
    return invalidRequestError(
      `The persistent stream ${quoteTruncated(record.id)} has no parked event ${token}; see "myelin streams list ID"`
    )
  const isChosen = (event: ParkedEvent) => token === ALL || event.token === token
  if (kind === 'retry') {
    const retried = (event: ParkedEvent) => rescheduled(event, true, { ...event, retryAtMs: undefined })
    return { ...record, parked: record.parked?.map(event => (isChosen(event) ? retried(event) : event)) }
  }
  // An event that has not failed yet, or whose client has not given up, is discarded only by name.
  const isSpared = ({ keyHash, isRetrying }: ParkedEvent) =>
    token === ALL && keyHash !== undefined && isRetrying
  const isDiscarded = (event: ParkedEvent) => isChosen(event) && !isSpared(event)
  const tokens = (record.parked ?? []).filter(isDiscarded).map(event => event.token)
  return {
    ...record,
    parked: record.parked?.filter(event => !isDiscarded(event)),
    discarded: [...(record.discarded ?? []).slice(-DISCARDED_MAX), ...tokens]
  }
}
