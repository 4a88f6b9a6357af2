import {
  encodeInt64Fields,
  encodeKeyValuePair,
  FieldReader,
  type MessageSchema,
  messageSchema,
  readRepeated,
  ServerError,
  validateMessageWithLists,
  wrapMessage
} from '../../../wire/index.js'
import { type TimeSlicer, WorkCost } from '../pacing/time-slicer.js'
import { encodeTerm, readNameTerm, readTagTerm, type Term } from './terms.js'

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
  /** The generation in `bytes`, unless it is empty. */
  readonly generation?: string | undefined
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
const LOAD_REQUEST = messageSchema('myelin.LoadStatesRequest')
const STATES_MAX = 1000

/**
 * Parses a `ConsistencyCondition`, `SourceEventsRequest`, `StreamEventsRequest` or `SnapshottedSourceRequest`. A negative position is
 * treated as 0. Throws AXONIQ-2001 if there are more than `termsMax` tags and names.
 */
export function readEventQuery(message: Buffer, termsMax = Number.POSITIVE_INFINITY): EventQuery {
  const query = new EventQueryReader(message, termsMax)
  while (query.next() > 0);
  return query.result
}

/** Like `readEventQuery`, for a message from a client. It is validated first, so that unknown and repeated fields cost little. */
export function readClientQuery(message: Buffer, schema: MessageSchema, termsMax: number): EventQuery {
  validateClientQuery(message, schema, termsMax)
  return readEventQuery(message, termsMax)
}

/** Throws if a query is malformed, or has more fields than `termsMax` terms need. */
export function validateClientQuery(message: Buffer, schema: MessageSchema, termsMax: number): void {
  // Each term is an entry, and may have a criterion of its own.
  validateMessageWithLists(message, schema, { entriesMax: 2 * termsMax, error: () => tooManyTerms(termsMax) })
}

/** Like `readClientQuery`, for each `StateQuery` of a `LoadStatesRequest`. They share `termsMax`, as they do in the append's condition. */
export function readStateQueries(request: Buffer, termsMax: number): { query: Buffer; criteria: Criteria }[] {
  const error = () => tooManyTerms(termsMax)
  validateMessageWithLists(request, LOAD_REQUEST, { entriesMax: 2 * termsMax + STATES_MAX, error })
  const queries = readRepeated(request, 1)
  if (queries.length > STATES_MAX)
    throw new ServerError('AXONIQ-2001', `A call may load at most ${STATES_MAX} states; use fewer`)
  const states = queries.map(query => ({ query, criteria: readEventQuery(query, termsMax).criteria }))
  if (termCount(states.flatMap(({ criteria }) => criteria)) > termsMax) throw error()
  return states
}

/** Like `readEventQuery` without a limit, but in time slices. The condition of an aggregate append may be as large as a transaction. */
export async function readEventQueryInSlices(message: Buffer, slicer: TimeSlicer): Promise<EventQuery> {
  const query = new EventQueryReader(message, Number.POSITIVE_INFINITY)
  for (let bytes = query.next(); bytes > 0; bytes = query.next())
    if (slicer.spend(WorkCost.event + bytes)) await slicer.pause()
  return query.result
}

/** Parses a query field by field. */
class EventQueryReader {
  readonly #reader: FieldReader
  readonly #criteria: Criterion[] = []
  #from = 0
  #terms = 0
  #matchesAll = false

  constructor(
    message: Buffer,
    private readonly termsMax: number
  ) {
    this.#reader = new FieldReader(message)
  }

  get result(): EventQuery {
    return { from: this.#from, criteria: this.#matchesAll ? [] : this.#criteria }
  }

  /** Reads the next field, and returns its size in bytes. Returns 0 at the end. */
  next(): number {
    const reader = this.#reader
    const start = reader.position
    const field = reader.next()
    if (field === SelectionField.from) this.#from = Math.max(0, reader.int64())
    else if (field === SelectionField.criterion)
      this.#add(readCriterion(reader.message(), this.termsMax - this.#terms))
    else if (field !== 0) reader.skip(field)
    return reader.position - start
  }

  #add(criterion: Criterion): void {
    const size = criterion.tags.length + criterion.names.length
    this.#terms += Math.max(1, size)
    if (this.#terms > this.termsMax) throw tooManyTerms(this.termsMax)
    this.#matchesAll ||= size === 0
    this.#criteria.push(criterion)
  }
}

/** Builds a condition that fails if any event has one of the added tags. */
export class AnyTagCondition {
  readonly #criteria: Criterion[] = []
  readonly #encoded: Buffer[] = []

  add(key: Buffer, value: Buffer): void {
    const tag = wrapMessage(CriterionField.tag >>> 3, encodeKeyValuePair(key, value))
    this.#encoded.push(wrapMessage(SelectionField.criterion >>> 3, wrapMessage(TAGS_AND_NAMES >>> 3, tag)))
    this.#criteria.push({ tags: [encodeTerm(value, key)], names: [] })
  }

  /** Returns the condition for the events at or after `from`, or undefined if no tag has been added. */
  finish(from: number): AppendCondition | undefined {
    if (this.#criteria.length === 0) return undefined
    const bytes = Buffer.concat([encodeInt64Fields([from], SelectionField.from >>> 3), ...this.#encoded])
    return { from, criteria: this.#criteria, bytes }
  }
}

/** Estimates, without parsing a message, the maximum number of bytes that the message and its parsed criteria will occupy in memory. */
export function estimateQueryMemoryBytes({ length }: Pick<Buffer, 'length'>): number {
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
