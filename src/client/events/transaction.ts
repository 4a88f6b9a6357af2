/** Checks and encodes an append once, so that every attempt sends the same bytes. */
import { AppendEventsRequest, type ConsistencyCondition, type TaggedEvent } from '../../wire/generated/dcb.js'
import { Event } from '../../wire/generated/event.js'
import { KeyedAppendRequest } from '../../wire/generated/receipts.js'
import { asBuffer, encode } from '../calls/call.js'
import type { Session } from '../calls/session.js'
import { checkArray, checkInteger, checkName, checkObject, invalid } from '../check.js'
import { MESSAGE_MEMBERS, toEnvelope } from '../messages.js'
import type { AggregatePosition, Condition, NewEvent, StoredEvent } from '../types.js'
import { type EncodedCriteria, encodeCriteria, encodeTags, matches } from './criteria.js'
import type { Key } from './receipts.js'
import { fromSequenced } from './stored-events.js'

const EVENT_MEMBERS = [...MESSAGE_MEMBERS, 'tags', 'aggregate']
/** Protobuf tag of `KeyedAppendRequest.event`. Its fields for tagged events are those of `AppendEventsRequest`. */
const KEYED_EVENT_TAG = 26
const NO_KEY = KeyedAppendRequest.decode(Buffer.alloc(0))
/** A key shares the message of an event up to this size. With a larger one, it could exceed the limit on a message. */
const SHARED_BYTES_MAX = 16 * 1024

export interface Transaction {
  /** Whether `requests` are for DcbEventStore.Append, rather than for EventStore.AppendEvent. */
  readonly isTagged: boolean
  readonly requests: readonly Buffer[]
  readonly ids: readonly string[]
  /** What makes a second attempt fail if the first was stored. Without a guard or a key, the append must not be resent. */
  readonly guard: Guard | undefined
}

export type Guard =
  | { readonly criteria: EncodedCriteria; readonly marker: number }
  /** The first new event of each aggregate. */
  | { readonly aggregates: readonly AggregatePosition[] }

export function encodeCondition(condition: Condition): ConsistencyCondition {
  const { criteria, marker } = checkObject('condition', condition, ['criteria', 'marker'])
  return { criterion: encodeCriteria(criteria), consistencyMarker: checkInteger('condition.marker', marker) }
}

export function toTransaction(
  session: Session,
  events: readonly NewEvent[],
  condition?: ConsistencyCondition
): Transaction {
  if (checkArray('events', events).length === 0)
    throw invalid('events', 'an array of at least one event', events)
  const isTagged = condition !== undefined || events.some(event => event?.tags !== undefined)
  const transaction = isTagged ? tagged(session, events, condition) : classic(session, events)
  if (new Set(transaction.ids).size < events.length) throw new TypeError('Each event must have its own id')
  return transaction
}

/** Returns the events of a transaction with tags or a condition as a read would, given the position after its last one. */
export function eventsOf(transaction: Transaction, marker: number): StoredEvent[] {
  const events = taggedEventsOf(transaction)
  return events.map(({ event }, i) => fromSequenced({ sequence: marker - events.length + i, event }))
}

/** Returns the events of a transaction with tags or a condition, as they were sent. */
export function taggedEventsOf({ requests }: Transaction): TaggedEvent[] {
  return requests.map(request => AppendEventsRequest.decode(request).event[0]!)
}

/** Returns the requests of a transaction for Receipts.Append. */
export function keyedRequests(
  { isTagged, requests }: Transaction,
  key: Key | undefined,
  commandId = ''
): Buffer[] {
  const head = encode(KeyedAppendRequest, { ...NO_KEY, ...key, commandId })
  const keyed = requests.map(request =>
    isTagged
      ? request
      : asBuffer(KeyedAppendRequest.encode(NO_KEY).uint32(KEYED_EVENT_TAG).bytes(request).finish())
  )
  if (keyed[0]!.length > SHARED_BYTES_MAX) keyed.unshift(head)
  else keyed[0] = Buffer.concat([keyed[0]!, head])
  return keyed
}

/** Checks and converts an event or a snapshot for the EventStore service. */
export function toClassicEvent(
  session: Session,
  name: string,
  event: NewEvent,
  members = EVENT_MEMBERS
): Event {
  const envelope = toEnvelope(session, name, event, members)
  const { aggregate, version = '' } = event
  // The upcasters of Axon Framework 4 expect no revision by default. The server adds one for readers that need it.
  envelope.payload.revision = version
  if (aggregate !== undefined) {
    checkObject(`${name}.aggregate`, aggregate, ['type', 'id', 'sequence'])
    checkName(`${name}.aggregate.type`, aggregate.type)
    checkName(`${name}.aggregate.id`, aggregate.id)
    checkInteger(`${name}.aggregate.sequence`, aggregate.sequence)
  }
  return Object.assign(envelope, {
    aggregateType: aggregate?.type ?? '',
    aggregateIdentifier: aggregate?.id ?? '',
    aggregateSequenceNumber: aggregate?.sequence ?? 0,
    snapshot: false
  })
}

function classic(session: Session, events: readonly NewEvent[]): Transaction {
  const converted = [...events].map((event, i) => toClassicEvent(session, `events[${i}]`, event))
  const aggregates = new Map<string, { first: AggregatePosition; count: number }>()
  for (const [i, { aggregate }] of events.entries()) {
    if (aggregate === undefined) continue
    const range = aggregates.get(aggregate.id) ?? { first: { ...aggregate }, count: 0 }
    aggregates.set(aggregate.id, range)
    const expected = range.first.sequence + range.count++
    if (aggregate.sequence !== expected)
      throw invalid(`events[${i}].aggregate.sequence`, `${expected}, the next number`, aggregate.sequence)
  }
  return {
    isTagged: false,
    requests: converted.map(event => encode(Event, event)),
    ids: converted.map(event => event.messageIdentifier),
    guard:
      aggregates.size > 0 ? { aggregates: Array.from(aggregates.values(), ({ first }) => first) } : undefined
  }
}

function tagged(
  session: Session,
  events: readonly NewEvent[],
  condition: ConsistencyCondition | undefined
): Transaction {
  const converted = [...events].map((event, i) => toTaggedEvent(session, `events[${i}]`, event))
  const guard = condition && { criteria: condition.criterion, marker: condition.consistencyMarker }
  const isGuarded = guard && converted.some(({ event, tag }) => matches(guard.criteria, event!.name, tag))
  return {
    isTagged: true,
    // One message per event, because the server's limit on a message is lower than its limit on a transaction.
    requests: converted.map((event, i) =>
      encode(AppendEventsRequest, { condition: i === 0 ? condition : undefined, event: [event] })
    ),
    ids: converted.map(({ event }) => event!.identifier),
    guard: isGuarded ? guard : undefined
  }
}

export function toTaggedEvent(session: Pick<Session, 'options'>, name: string, event: NewEvent): TaggedEvent {
  const { messageIdentifier, timestamp, payload } = toEnvelope(session, name, event, EVENT_MEMBERS)
  const { aggregate, tags = {}, metadata = {} } = event
  const scope = 'in an append with tags or a condition'
  if (aggregate !== undefined) throw invalid(`${name}.aggregate`, `omitted ${scope}`, aggregate)
  for (const [key, value] of Object.entries(metadata))
    if (typeof value !== 'string') throw invalid(`${name}.metadata.${key}`, `a string ${scope}`, value)
  return {
    event: {
      identifier: messageIdentifier,
      timestamp,
      name: payload.type,
      version: payload.revision,
      payload: payload.data,
      metadata: metadata as Record<string, string>
    },
    tag: encodeTags(`${name}.tags`, tags)
  }
}
