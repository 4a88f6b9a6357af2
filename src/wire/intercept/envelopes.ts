import { decodeMessage } from '../codec.js'
import { Event as DcbEvent, Snapshot } from '../generated/dcb.js'
import { scanEnvelope } from '../scan/envelope-scan.js'
import { scanEvent } from '../scan/event-scan.js'
import { FieldReader, readEmbeddedMessage, readStringField } from '../scan/field-reader.js'
import { scanCommand, scanQueryRequest } from '../scan/request-scan.js'
import { withEmbeddedMessage, wrapMessage } from '../scan/splice.js'
import { messageSchema } from '../scan/validation.js'
import { dcbContentFormat, serializedContentFormat } from './content-formats.js'
import { EditableMessage, type MessageFormat } from './editable-message.js'
import type { EventKind, InterceptedEventHead, InterceptedResponseHead } from './interceptor.js'

/** The intercepted message within a request or response. */
export interface OpenedEnvelope {
  /** Undefined if there is nothing to intercept, as in a consistency marker. */
  readonly message: EditableMessage | undefined
  /** Returns the request or response with the message's current content. */
  seal(): Buffer
}

/** Finds the intercepted message within one type of request or response. */
export type Envelope = (bytes: Buffer) => OpenedEnvelope

// All field numbers in this file are from event.proto, dcb.proto, persistent-streams.proto, command.proto and query.proto.
const EVENT_FIELDS = { messageIdentifier: 1, aggregateType: 4 }
const SNAPSHOT_FLAG_TAG = 64
const SUBSCRIPTION_FIELDS = { instructionId: 0, subscribe: 1, getInitialResult: 3, queryRequest: 3 }

const classic = (kind: EventKind): MessageFormat => ({
  kind,
  content: serializedContentFormat(6, 7),
  refusalCode: kind === 'snapshot' ? 'AXONIQ-3005' : 'AXONIQ-3004',
  scanHead: scanEventHead
})
const dcb = (kind: EventKind): MessageFormat => ({
  kind,
  content: dcbContentFormat(3, 6),
  refusalCode: 'AXONIQ-3004',
  scanHead: event => dcbHead(decodeMessage(DcbEvent, event))
})
const DCB_SNAPSHOT: MessageFormat = {
  kind: 'snapshot',
  content: dcbContentFormat(1, 5),
  refusalCode: 'AXONIQ-3005',
  scanHead: snapshot => dcbHead(decodeMessage(Snapshot, snapshot))
}
const EVENT = classic('event')
const SNAPSHOT = classic('snapshot')
const DCB_EVENT = dcb('event')
const COMMAND = { content: serializedContentFormat(4, 5), refusalCode: 'AXONIQ-4004' } as const
const QUERY = { ...COMMAND, refusalCode: 'AXONIQ-5004' } as const
const SUBSCRIPTION = { ...COMMAND, refusalCode: 'AXONIQ-5005' } as const
const SUBSCRIPTION_QUERY = { ...SUBSCRIPTION, kind: 'subscription', scanHead: scanQueryRequest }
const RESPONSE = { kind: 'response', scanHead: responseHead(1, 2) }
const UPDATE = {
  ...SUBSCRIPTION,
  kind: 'update',
  content: serializedContentFormat(3, 4),
  scanHead: responseHead(2, 7)
}

const received = (kind: EventKind) => at({ ...classic(kind), schema: messageSchema('event.Event') })
const receivedDcb = (kind: EventKind) => ({ ...dcb(kind), schema: messageSchema('event.dcb.Event') })

/** What clients write. Unlike stored events, which earlier releases checked less strictly, these are validated before a hook sees them. */
export const WRITTEN = {
  event: received('event'),
  snapshot: received('snapshot'),
  scheduled: received('scheduled'),
  replacement: received('replacement'),
  taggedEvent: inTaggedEvent({ ...receivedDcb('event'), hasFixedType: true }),
  taggedReplacement: inTaggedEvent({ ...receivedDcb('replacement'), hasFixedType: true }),
  taggedScheduled: inTaggedEvent({ ...receivedDcb('scheduled'), hasFixedType: true }),
  dcbSnapshot: at({ ...DCB_SNAPSHOT, schema: messageSchema('event.dcb.Snapshot') })
} satisfies Record<string, Envelope>

const READ_EVENT = at(EVENT)
const READ_SNAPSHOT = at(SNAPSHOT)

/** What clients read, by the type of the response. */
export const READ = {
  event: READ_EVENT,
  snapshot: READ_SNAPSHOT,
  eventOrSnapshot: bytes => (isSnapshot(bytes) ? READ_SNAPSHOT : READ_EVENT)(bytes),
  eventWithToken: at(EVENT, 2),
  streamSignal: at(EVENT, 2, 1, 2),
  /** A `TaggedEvent`, as the event store holds it. */
  taggedEvent: at(DCB_EVENT, 1),
  /** A `SourceEventsResponse` or `StreamEventsResponse`. */
  sequencedEvent: at(DCB_EVENT, 1, 2),
  snapshottedSource: firstOf(at(DCB_SNAPSHOT, 1), at(DCB_EVENT, 2, 2)),
  /** A `GetLastSnapshotResponse` or `ListSnapshotsResponse`. */
  keyedSnapshot: at(DCB_SNAPSHOT, 3),
  dcbSnapshot: at(DCB_SNAPSHOT),
  /** A `ScheduledEvent` (schedules.proto). */
  scheduledEvent: firstOf(at(EVENT, 1), at(DCB_EVENT, 2, 1)),
  /** An `ExportedEvent` (event-export.proto). */
  exportedEvent: firstOf(at(EVENT, 2), at(DCB_EVENT, 3)),
  /** A `StoredItem` (erasure.proto). */
  storedItem: firstOf(at(EVENT, 1), firstOf(at(SNAPSHOT, 2), at(DCB_SNAPSHOT, 3)))
} satisfies Record<string, Envelope>

/** Commands, queries and their responses. */
export const ROUTED = {
  command: at({ ...COMMAND, kind: 'command', scanHead: scanCommand }),
  commandResponse: at({ ...COMMAND, ...RESPONSE }),
  query: at({ ...QUERY, kind: 'query', scanHead: scanQueryRequest }),
  queryResponse: at({ ...QUERY, ...RESPONSE }),
  subscriptionRequest: inSubscriptionRequest,
  subscriptionResponse: firstOf(at({ ...SUBSCRIPTION, ...RESPONSE, kind: 'initialResult' }, 3), at(UPDATE, 4))
} satisfies Record<string, Envelope>

/** Returns the envelope of a message that is nested in the fields with the numbers in `path`. */
function at(format: MessageFormat, ...path: readonly number[]): Envelope {
  const bare: Envelope = bytes => {
    const message = new EditableMessage(format, bytes)
    return { message, seal: () => message.bytes }
  }
  return path.reduceRight((inner, field) => within(field, inner), bare)
}

function within(field: number, inner: Envelope): Envelope {
  return bytes => {
    const embedded = readEmbeddedMessage(bytes, field)
    if (embedded === undefined) return { message: undefined, seal: () => bytes }
    const { message, seal } = inner(embedded)
    return {
      message,
      seal() {
        const sealed = seal()
        return sealed === embedded ? bytes : withEmbeddedMessage(bytes, field, sealed)
      }
    }
  }
}

function firstOf(first: Envelope, second: Envelope): Envelope {
  return bytes => {
    const opened = first(bytes)
    return opened.message === undefined ? second(bytes) : opened
  }
}

/** A `TaggedEvent` without an event is stored as an empty event, so that must be intercepted too. */
function inTaggedEvent(format: MessageFormat): Envelope {
  return tagged => {
    const event = readEmbeddedMessage(tagged, 1) ?? Buffer.alloc(0)
    const message = new EditableMessage(format, event, tagged)
    return {
      message,
      seal: () => (message.bytes === event ? tagged : withEmbeddedMessage(tagged, 1, message.bytes))
    }
  }
}

/** A `SubscriptionQueryRequest` is always re-encoded, so that it cannot smuggle in a second query. */
function inSubscriptionRequest(request: Buffer): OpenedEnvelope {
  const { instructionId, subscribe, getInitialResult, queryRequest } = SUBSCRIPTION_FIELDS
  const { field, start, end } = scanEnvelope(request, instructionId)
  if (field !== subscribe && field !== getInitialResult) return { message: undefined, seal: () => request }
  const { message, seal } = at(SUBSCRIPTION_QUERY, queryRequest)(request.subarray(start, end))
  return { message, seal: () => wrapMessage(field, seal()) }
}

function isSnapshot(event: Buffer): boolean {
  const reader = new FieldReader(event)
  let flag = false
  while (reader.find(SNAPSHOT_FLAG_TAG)) flag = reader.bool()
  return flag
}

function responseHead(identifierField: number, errorCodeField: number) {
  return (response: Buffer): InterceptedResponseHead => ({
    messageIdentifier: readStringField(response, identifierField),
    errorCode: readStringField(response, errorCodeField)
  })
}

function scanEventHead(event: Buffer): InterceptedEventHead {
  const { aggregateIdentifier, sequenceNumber, timestampMs } = scanEvent(event)
  return {
    messageIdentifier: readStringField(event, EVENT_FIELDS.messageIdentifier),
    aggregateType: readStringField(event, EVENT_FIELDS.aggregateType),
    aggregateIdentifier,
    sequenceNumber,
    timestampMs
  }
}

/** Returns the header fields of a DCB event or snapshot. Neither belongs to an aggregate. */
function dcbHead({
  identifier = '',
  timestamp
}: {
  identifier?: string
  timestamp: number
}): InterceptedEventHead {
  return {
    messageIdentifier: identifier,
    aggregateType: '',
    aggregateIdentifier: '',
    sequenceNumber: 0,
    timestampMs: timestamp
  }
}
