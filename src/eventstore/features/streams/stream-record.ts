import type { ParkedEvent, Suspect } from './stream-summary.js'

/** The feature version that introduced stalls, parked events, pauses and the sequencing policy by tag. */
export const STALL_FEATURE_VERSION = 7
/** The feature version that introduced handing a stream over, and the owners' shares of the parked events. */
export const OWNER_FEATURE_VERSION = 8
/** The feature version that introduced retries at a set time, events that wait behind a parked one, and adding types to a filter. */
export const RETRY_FEATURE_VERSION = 8
/** The most segments of one stream whose stalls are recorded. Every replica keeps them in memory. */
export const STALLS_MAX = 32

/** The properties of a stream that an application defines. Only a filter that lists types can change, and a policy only with one segment. */
export interface StreamDefinition {
  readonly name: string
  readonly policy: string
  readonly parameters: readonly string[]
  /** An expression in the event search language. An empty filter matches all events. */
  readonly filter: string
  /** The identity that the stream belongs to. Absent without access control, and until an administrator's stream is assigned. */
  readonly owner?: string
  /** Whether a mere reader has chosen itself as the owner. Absent if the stream was created without access control, or by release 0.5. */
  readonly ownerSetBy?: 'reader' | 'manager'
  /** Set if a client with a store created the stream. Only then may clients seek, and the policy never changes (ADR 65). */
  readonly isProjection?: boolean
  /** Set once a client has asked that the later events of a parked event's sequence key wait behind it (ADR 77). */
  readonly keepsOrder?: boolean
  /** The options that the stream was created with. Absent if that was before feature version 7, which records later changes too. */
  readonly initial?: { readonly from?: number; readonly segments: number }
  /** The token after which the stream has started. Absent if it has started at the first event, or before feature version 8. */
  readonly startedAfter?: number
  /** See `rememberOptions`. */
  readonly formerOptions?: readonly string[]
}

/** One partitioning of a stream into segments. Every reset or resize starts a new generation. */
export interface StreamGeneration {
  /** Unique within the context. Progress therefore cannot be credited to the wrong generation, or to a later stream with the same id. */
  readonly generation: number
  /** For each segment, the token up to which its events have been handled. */
  readonly positions: readonly number[]
}

/** A generation that a reset or resize has superseded. */
export interface SupersededGeneration extends StreamGeneration {
  /** How to treat the events that this generation has handled: they are skipped after a resize, and marked as replays after a reset. */
  readonly handled: 'skip' | 'replay'
}

/** The replicated state of a persistent stream. Stored as JSON. */
export interface StreamRecord extends StreamGeneration {
  readonly id: string
  readonly definition: StreamDefinition
  /** Superseded generations. Each is retained until all current segments have advanced past its positions. */
  readonly earlier: readonly SupersededGeneration[]
  /** The errors that clients have reported, by segment. */
  readonly errors: Readonly<Record<number, string>>
  /** The segments that have work and are not advancing. */
  readonly stalls?: Readonly<Record<number, Stall>> | undefined
  /** Sorted by token. */
  readonly parked?: readonly ParkedEvent[] | undefined
  /** The tokens of the latest discarded events. A projection would otherwise take them for lost, and ask for them again. */
  readonly discarded?: readonly number[]
  /** Since when the stream has had no client, in milliseconds since the epoch. 0 if it has one. */
  readonly abandonedSinceMs?: number
  readonly isPaused?: boolean
}

/** Records that a segment has work and is not advancing. It is removed when the segment's position moves. */
export interface Stall {
  /** In milliseconds since the epoch. */
  readonly sinceMs: number
  /** Absent until a client has received an event. */
  readonly suspect?: Suspect | undefined
}

/** How the retry of a parked event has ended. It has `moved` if a resize or a change of its tags has assigned the event to another segment. */
export type RetryOutcome =
  | { readonly kind: 'handled' }
  | ({
      /** The event stays parked. This includes an attempt that is still running: the name cannot change, because release 0.5 has stored it. */
      readonly kind: 'failed'
      readonly error?: string | undefined
      readonly attempts?: number
    } & RetrySchedule)
  | { readonly kind: 'moved'; readonly segment: number; readonly keyHash?: number }

/** When a parked event is retried, and what waits for that. */
type RetrySchedule = Pick<ParkedEvent, 'retryAtMs' | 'stopsSegment' | 'isRunning'>

/** A position update for one segment. Stored as JSON in log entries. */
export interface SegmentProgress {
  readonly generation: number
  readonly segment: number
  readonly position: number
  /** Set if the position comes from the client's store, and applies even if it is lower. */
  readonly isSeek?: boolean
  /** The error reported by the client. An empty string clears the previous error; undefined leaves it unchanged. */
  readonly error?: string | undefined
  /** Set if the segment is not getting past `position`. */
  readonly stall?: Stall | undefined
  /** An event to park, unless it already is. */
  readonly parked?: ParkedEvent
  readonly retry?: RetryOutcome & { readonly token: number }
}

const EARLIER_MAX = 8

/** Returns the record with a new segment count. The new segments start at the lowest old position, so that no event is lost. */
export function resizeStream(record: StreamRecord, segments: number, generation: number): StreamRecord {
  const positions = Array<number>(segments).fill(Math.min(...record.positions))
  return { ...record, generation, positions, errors: {}, stalls: undefined, earlier: allGenerations(record) }
}

/** Returns the record with all segments moved to `position`. Events that were already handled are delivered again as replays. */
export function resetStream(
  record: StreamRecord,
  { position, generation, lastToken }: { position: number; generation: number; lastToken: number }
): StreamRecord {
  const earlier = allGenerations(record).map(old => ({
    generation: old.generation,
    // Clamp positions that are beyond the last event, because future events must not be marked as replays.
    positions: old.positions.map(reached => Math.min(reached, lastToken)),
    handled: 'replay' as const
  }))
  const positions = record.positions.map(() => position)
  // Parked events after the new position will be replayed, so they need no retry.
  const parked = record.parked?.filter(({ token }) => token <= position)
  return { ...record, generation, positions, errors: {}, stalls: undefined, parked, earlier }
}

/** Returns the record with the progress applied. Only a seek lowers a position. Reuses the other members if they are unchanged. */
export function withProgress(record: StreamRecord, progress: readonly SegmentProgress[]): StreamRecord {
  const current = progress.filter(({ generation }) => generation === record.generation)
  const positions = advancePositions(record, current)
  let { earlier, errors } = record
  if (current.length < progress.length)
    earlier = earlier.map(old => ({ ...old, positions: advancePositions(old, progress) }))
  const isAhead = (old: StreamGeneration) => highest(old) > Math.min(...positions)
  if (current.length > 0 && !earlier.every(isAhead)) earlier = earlier.filter(isAhead)
  // Ignore a failure that was reported before its event was skipped, but is applied afterwards.
  const timely = current.filter(({ segment, position, stall }) => !stall || position === positions[segment])
  const changed = timely.filter(
    ({ segment, error }) => error !== undefined && error !== (errors[segment] ?? '')
  )
  if (changed.length > 0)
    errors = { ...errors, ...Object.fromEntries(changed.map(({ segment, error }) => [segment, error!])) }
  const parked = progress.reduce(withRetryOutcome, withNewlyParked(record.parked, progress))
  return { ...record, positions, earlier, errors, stalls: stallsAfter(record, timely), parked }
}

function stallsAfter(record: StreamRecord, progress: readonly SegmentProgress[]): StreamRecord['stalls'] {
  if (!progress.some(({ segment, stall }) => stall ?? record.stalls?.[segment])) return record.stalls
  const stalls = { ...record.stalls }
  for (const { segment, position, stall } of progress) {
    // After a seek, a segment approaches the same suspect again.
    const suspect = stalls[segment]?.suspect
    if (position > record.positions[segment]! && position >= (suspect?.token ?? 0)) delete stalls[segment]
    const known = stalls[segment]
    if (stall !== undefined && (known !== undefined || Object.keys(stalls).length < STALLS_MAX))
      stalls[segment] = { sinceMs: (known ?? stall).sinceMs, suspect: stall.suspect ?? known?.suspect }
  }
  return stalls
}

function withNewlyParked(
  parked: StreamRecord['parked'],
  progress: readonly SegmentProgress[]
): StreamRecord['parked'] {
  const added = progress.flatMap(each => each.parked ?? [])
  if (added.length === 0) return parked
  const known = new Set(parked?.map(({ token }) => token))
  return [...(parked ?? []), ...added.filter(({ token }) => !known.has(token))].sort(
    (a, b) => a.token - b.token
  )
}

function withRetryOutcome(
  parked: StreamRecord['parked'],
  { retry }: SegmentProgress
): StreamRecord['parked'] {
  if (retry === undefined) return parked
  return parked?.flatMap(event => {
    if (event.token !== retry.token || !event.isRetrying) return event
    if (retry.kind === 'handled') return []
    if (retry.kind === 'moved')
      return {
        ...event,
        segment: retry.segment,
        ...(event.keyHash !== undefined && { keyHash: retry.keyHash })
      }
    const { attempts = event.attempts + 1, error = event.error } = retry
    return rescheduled({ ...event, attempts, error }, retry.retryAtMs !== undefined, retry)
  })
}

/** Returns the event with another schedule. It has no undefined members, so that it equals the one that a restart loads. */
export function rescheduled(
  { retryAtMs: _at, stopsSegment: _stops, isRunning: _running, ...event }: ParkedEvent,
  isRetrying: boolean,
  { retryAtMs, stopsSegment, isRunning }: RetrySchedule
): ParkedEvent {
  return {
    ...event,
    isRetrying,
    ...(retryAtMs !== undefined && { retryAtMs }),
    ...(stopsSegment && { stopsSegment }),
    ...(isRunning && { isRunning })
  }
}

/** Returns the record with `text` in place of the errors about events before a token. Returns the same object if there are none. */
export function withErrorsReplaced(record: StreamRecord, beforeToken: number, text: string): StreamRecord {
  const isAffected = ({ token, error }: { token: number; error: string }) =>
    token < beforeToken && error !== '' && error !== text
  const segments = Object.keys(record.errors).filter(segment =>
    isAffected({ token: record.positions[+segment]! + 1, error: record.errors[+segment]! })
  )
  if (segments.length === 0 && !record.parked?.some(isAffected)) return record
  return {
    ...record,
    errors: { ...record.errors, ...Object.fromEntries(segments.map(segment => [segment, text])) },
    parked: record.parked?.map(event => (isAffected(event) ? { ...event, error: text } : event))
  }
}

/** Returns the record paused or resumed. A pause does not count towards any timeout. */
export function withPause(record: StreamRecord, isPaused: boolean, nowMs: number): StreamRecord {
  const stalls = Object.entries(record.stalls ?? {}).map(([key, stall]) => [
    key,
    { ...stall, sinceMs: nowMs }
  ])
  return { ...record, isPaused, abandonedSinceMs: 0, stalls: Object.fromEntries(stalls) }
}

/**
 * Returns how to treat an event that an earlier generation has already handled: skip it or replay it. Returns undefined if the event is
 * new. `hash` is the hash of the event's sequence key.
 */
export function classifyRedelivery(
  earlier: readonly SupersededGeneration[],
  token: number,
  hash: number
): SupersededGeneration['handled'] | undefined {
  let treatment: 'replay' | undefined
  for (const { positions, handled } of earlier) {
    // An event without a hash belongs to every segment.
    if (token > (hash < 0 ? Math.min(...positions) : positions[hash % positions.length]!)) continue
    if (handled === 'skip') return handled
    treatment = handled
  }
  return treatment
}

/**
 * Returns the earlier generations plus the current one. If there are more than `EARLIER_MAX`, the earlier generation with the least
 * progress is dropped. The events that it handled may then be redelivered.
 */
function allGenerations({ earlier, generation, positions }: StreamRecord): SupersededGeneration[] {
  const retained = [...earlier].sort((a, b) => highest(b) - highest(a)).slice(0, EARLIER_MAX - 1)
  return [...retained, { generation, positions, handled: 'skip' }]
}

/** Returns a copy of a generation's positions, with the progress that belongs to it applied. */
export function advancePositions(target: StreamGeneration, progress: readonly SegmentProgress[]): number[] {
  const positions = [...target.positions]
  for (const { generation, segment, position, isSeek } of progress)
    if (generation === target.generation && (isSeek || position > positions[segment]!))
      positions[segment] = position
  return positions
}

function highest({ positions }: StreamGeneration): number {
  return Math.max(...positions)
}
