import {
  encodeInt64Fields,
  encodeKeyValuePair,
  FieldReader,
  ServerError,
  wrapMessage
} from '../../../wire/index.js'
import type { TimeSlicer } from '../read/time-slicer.js'
import { readNameTerm, readTagTerm, type Term } from './terms.js'

/** Matches an event that has all of the `tags` and, unless `names` is empty, one of the `names`. */
export interface Criterion {
  readonly tags: readonly Term[]
  readonly names: readonly Term[]
}

/** Matches an event that meets at least one criterion. An empty list matches every event. Each criterion has at least one tag or name. */
export type Criteria = readonly Criterion[]

/** Selects the events at or after token `from` that match the criteria. */
export interface EventQuery {
  readonly from: number
  readonly criteria: Criteria
}

/** An append condition, which holds if no event matches the selection. */
export interface AppendCondition extends EventQuery {
  /** The encoded `ConsistencyCondition`, as the client sent it. */
  readonly bytes: Buffer
}

/** Records how far a condition has been checked. The values depend only on applied entries, so they are valid on every member. */
export interface ConditionCheckProgress {
  /** No event before this token violated the condition. */
  readonly head: number
  /** Number of tag changes that had been applied when the check started. */
  readonly tagChanges: number
}

export interface MatchedEvent {
  readonly token: number
  readonly event: Buffer
}

/** Evaluates criteria against events that retention has deleted. */
export interface DeletedEventMatcher {
  /** Whether deleted events must be taken into account. False if there are none, or if the context is configured to ignore them. */
  readonly areRelevant: boolean
  /** Returns an upper bound for the token of the last deleted event that matches. Returns undefined if none matches at or after `from`. */
  lastMatch(criteria: Criteria, from: number, slicer: TimeSlicer): Promise<number | undefined>
  /** Returns the error for a read that would have included the deleted event at `token`. `subject` describes what is being read. */
  readError(subject: string, token: number): ServerError
}

/** Protobuf tags (dcb.proto) of the position and the criteria. They are the same in conditions and in all event requests. */
const SelectionField = { from: 8, criterion: 18 } as const
const TAGS_AND_NAMES = 10
const CriterionField = { name: 10, tag: 18 } as const
/** Parsed criteria take up to 40 times their encoded size on the heap, and 10,000 criteria take 4 MB. */
const OBJECT_BYTES_PER_BYTE = 40
const OBJECT_BYTES_MAX = 4 * 1024 * 1024

/**
 * Parses a `ConsistencyCondition`, `SourceEventsRequest`, `StreamEventsRequest` or `SnapshottedSourceRequest`. A negative position is
 * treated as 0. Throws AXONIQ-2001 if there are more than `termsMax` tags and names.
 */
export function readEventQuery(message: Buffer, termsMax = Number.POSITIVE_INFINITY): EventQuery {
  const reader = new FieldReader(message)
  const criteria: Criterion[] = []
  let from = 0
  let terms = 0
  let matchesAll = false
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === SelectionField.from) from = Math.max(0, reader.int64())
    else if (field === SelectionField.criterion) {
      const criterion = readCriterion(reader.message(), termsMax - terms)
      const size = criterion.tags.length + criterion.names.length
      terms += Math.max(1, size)
      if (terms > termsMax) throw tooManyTerms(termsMax)
      matchesAll ||= size === 0
      criteria.push(criterion)
    } else reader.skip(field)
  }
  return { from, criteria: matchesAll ? [] : criteria }
}

/** Encodes a `ConsistencyCondition` that fails if any event at or after `from` has one of `tags`, which must not be empty. */
export function encodeAnyTagCondition(from: number, tags: readonly { key: Buffer; value: Buffer }[]): Buffer {
  const criteria = tags.map(({ key, value }) => {
    const tag = wrapMessage(CriterionField.tag >>> 3, encodeKeyValuePair(key, value))
    return wrapMessage(SelectionField.criterion >>> 3, wrapMessage(TAGS_AND_NAMES >>> 3, tag))
  })
  return Buffer.concat([encodeInt64Fields([from], SelectionField.from >>> 3), ...criteria])
}

/** Estimates, without parsing a message, the maximum number of bytes that the message and its parsed criteria will occupy in memory. */
export function estimateQueryMemoryBytes({ length }: Buffer): number {
  return 2 * length + Math.min(length * OBJECT_BYTES_PER_BYTE, OBJECT_BYTES_MAX)
}

/** Returns whether an event matches the criteria. `has` reports whether the event has a given name or tag. */
export function matchesCriteria(criteria: Criteria, has: (term: Term) => boolean): boolean {
  if (criteria.length === 0) return true
  return criteria.some(({ tags, names }) => tags.every(has) && (names.length === 0 || names.some(has)))
}

/** Returns whether an event with these terms matches the criteria. */
export function matchesTerms(criteria: Criteria, terms: readonly Term[]): boolean {
  const own = new Set(terms)
  return matchesCriteria(criteria, term => own.has(term))
}

/** Returns the total number of tags and names in the criteria. */
export function termCount(criteria: Criteria): number {
  return criteria.reduce((sum, { tags, names }) => sum + tags.length + names.length, 0)
}

/** Parses one criterion, and stops as soon as it has more than `termsMax` terms. */
function readCriterion(criterion: FieldReader, termsMax: number): Criterion {
  const tags: Term[] = []
  const names: Term[] = []
  while (criterion.find(TAGS_AND_NAMES)) {
    const reader = criterion.message()
    for (let field = reader.next(); field !== 0; field = reader.next()) {
      if (field === CriterionField.tag) tags.push(readTagTerm(reader.message()))
      else if (field === CriterionField.name) names.push(readNameTerm(reader))
      else reader.skip(field)
      if (tags.length + names.length > termsMax) return { tags, names }
    }
  }
  return { tags, names }
}

function tooManyTerms(termsMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2001',
    `The criteria of a call may have at most ${termsMax} tags and names (myelin.dcb.max-criteria-terms); use fewer, or raise the limit`
  )
}
