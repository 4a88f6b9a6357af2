import { encodeInt64Fields, encodePair, FieldReader, ServerError, wrapMessage } from '../../../wire/index.js'
import type { Pace } from '../read/pace.js'
import { nameTerm, type Term, tagTerm } from './terms.js'

/** An event meets a criterion when it has all of the tags, and one of the names if there are any. */
export interface Criterion {
  readonly tags: readonly Term[]
  readonly names: readonly Term[]
}

/** An event matches when it meets any criterion. Without criteria every event matches. No criterion is empty. */
export type Criteria = readonly Criterion[]

/** The events at or after `from` that match. */
export interface Selection {
  readonly from: number
  readonly criteria: Criteria
}

/** No selected event may exist. */
export interface Condition extends Selection {
  /** The `ConsistencyCondition` as the client sent it. */
  readonly bytes: Buffer
}

/** A moment in the history of a context. It means the same on every member, because it counts only applied entries. */
export interface Checked {
  /** No event below this token broke the condition. */
  readonly head: number
  /** Number of tag changes that were applied before the check began. */
  readonly tagChanges: number
}

/** A stored event with its position in the context. */
export interface FoundEvent {
  readonly token: number
  readonly event: Buffer
}

/** Evaluates criteria on events that retention has deleted. */
export interface DeletedEvents {
  /** Whether deleted events count. False if there are none, or if the context ignores them. */
  readonly areInForce: boolean
  /** Returns a token after which no deleted event has matched; undefined if none at or after `from` has. */
  lastMatch(criteria: Criteria, from: number, pace: Pace): Promise<number | undefined>
  /** Returns the error for a read that would have returned the deleted event with this token. `subject` names what is being read. */
  readError(subject: string, token: number): ServerError
}

/** dcb.proto: protobuf tags. Conditions and all requests for events have their position and their criteria in the same fields. */
const SelectionField = { from: 8, criterion: 18 } as const
const TAGS_AND_NAMES = 10
const CriterionField = { name: 10, tag: 18 } as const
/** The shortest criterion takes 40 times its bytes as objects, and 10,000 criteria take 4 MB. */
const OBJECT_BYTES_PER_BYTE = 40
const OBJECT_BYTES_MAX = 4 * 1024 * 1024

/**
 * Reads a `ConsistencyCondition`, `SourceEventsRequest`, `StreamEventsRequest` or `SnapshottedSourceRequest`. A negative position becomes
 * 0. Throws AXONIQ-2001 at more than `termsMax` tags and names.
 */
export function readSelection(message: Buffer, termsMax = Number.POSITIVE_INFINITY): Selection {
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

/** The `ConsistencyCondition` that no event from this token on has one of these tags. There must be at least one. */
export function encodeAnyTag(from: number, tags: readonly { key: Buffer; value: Buffer }[]): Buffer {
  const criteria = tags.map(({ key, value }) => {
    const tag = wrapMessage(CriterionField.tag >>> 3, encodePair(key, value))
    return wrapMessage(SelectionField.criterion >>> 3, wrapMessage(TAGS_AND_NAMES >>> 3, tag))
  })
  return Buffer.concat([encodeInt64Fields([from], SelectionField.from >>> 3), ...criteria])
}

/** An estimate of the most memory that a message and its criteria take, without reading it. */
export function selectionBytesMax({ length }: Buffer): number {
  return 2 * length + Math.min(length * OBJECT_BYTES_PER_BYTE, OBJECT_BYTES_MAX)
}

/** Whether an event matches. `has` says whether it has a name or a tag. */
export function matches(criteria: Criteria, has: (term: Term) => boolean): boolean {
  if (criteria.length === 0) return true
  return criteria.some(({ tags, names }) => tags.every(has) && (names.length === 0 || names.some(has)))
}

export function matchesTerms(criteria: Criteria, terms: readonly Term[]): boolean {
  const own = new Set(terms)
  return matches(criteria, term => own.has(term))
}

export function termCount(criteria: Criteria): number {
  return criteria.reduce((sum, { tags, names }) => sum + tags.length + names.length, 0)
}

/** Stops after the first term beyond `termsMax`. */
function readCriterion(criterion: FieldReader, termsMax: number): Criterion {
  const tags: Term[] = []
  const names: Term[] = []
  while (criterion.find(TAGS_AND_NAMES)) {
    const reader = criterion.message()
    for (let field = reader.next(); field !== 0; field = reader.next()) {
      if (field === CriterionField.tag) tags.push(tagTerm(reader.message()))
      else if (field === CriterionField.name) names.push(nameTerm(reader))
      else reader.skip(field)
      if (tags.length + names.length > termsMax) return { tags, names }
    }
  }
  return { tags, names }
}

function tooManyTerms(termsMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2001',
    `The criteria of a call may have at most ${termsMax} tags and names (myelin.dcb.max-criteria-terms); ask for fewer, or raise the limit`
  )
}
