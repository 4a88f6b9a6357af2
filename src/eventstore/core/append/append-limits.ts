import {
  type AggregateKey,
  ENTRIES_MAX,
  messageSchema,
  readAggregateKey,
  ServerError,
  scanEvent,
  taggedAggregateKeys,
  toClassicEvent,
  toDcbEvent,
  validateMessage
} from '../../../wire/index.js'
import { AGGREGATE_ID_BYTES_MAX } from '../state/keys.js'
import { asAggregateEvent, withoutFormatByte } from './stored-event.js'
import type { TransactionScan } from './transaction-scan.js'

/** V8 hashes strings of more than 16,383 characters by their length alone, so indexing many long ids would take quadratic time. */
const LONG_ID_LENGTH = 16_000
const LONG_IDS_MAX = 4
/** A metadata entry with a key and a value is rarely smaller than this. */
const BYTES_PER_ENTRY = 16

export interface AppendLimits {
  /** Maximum number of events in a transaction (axoniq.axonserver.max-events-per-transaction). */
  readonly eventsMax: number
  /** Maximum size of a transaction, in bytes (myelin.event.max-transaction-size). */
  readonly transactionBytesMax: number
}

/**
 * Returns an error if a transaction has too many events (AXONIQ-2002) or bytes (AXONIQ-2001). Call it as each event arrives, so that an
 * oversized transaction is rejected before it has been received in full.
 */
export function checkTransactionSize(
  count: number,
  bytes: number,
  limits: AppendLimits
): ServerError | undefined {
  if (count > limits.eventsMax) return tooManyEventsError(limits.eventsMax)
  if (bytes > limits.transactionBytesMax) {
    return new ServerError(
      'AXONIQ-2001',
      `A transaction may have at most ${limits.transactionBytesMax} bytes (myelin.event.max-transaction-size); split it into smaller transactions, or raise the limit`
    )
  }
  return undefined
}

export function tooManyEventsError(eventsMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2002',
    `A transaction may have at most ${eventsMax} events (axoniq.axonserver.max-events-per-transaction); split it into smaller transactions`
  )
}

/** Returns AXONIQ-2001 if a transaction has too many metadata entries in total. Every replica scans them while it applies the transaction. */
export function checkTransactionEntries(entries: number, limits: AppendLimits): ServerError | undefined {
  const entriesMax = Math.max(ENTRIES_MAX, Math.floor(limits.transactionBytesMax / BYTES_PER_ENTRY))
  if (entries <= entriesMax) return undefined
  return new ServerError(
    'AXONIQ-2001',
    `A transaction may have at most ${entriesMax} metadata entries, one per ${BYTES_PER_ENTRY} bytes of myelin.event.max-transaction-size; split it into smaller transactions`
  )
}

/**
 * Returns AXONIQ-2001 if a transaction has too many very long aggregate ids. Call it for each event with the same `ids`, which collects
 * them, before the ids are put into any map.
 */
export function checkLongAggregateId(event: Buffer, ids: string[]): ServerError | undefined {
  const id = event.length > LONG_ID_LENGTH ? scanEvent(event).aggregateIdentifier : ''
  if (id.length <= LONG_ID_LENGTH || ids.includes(id) || ids.push(id) <= LONG_IDS_MAX) return undefined
  return new ServerError(
    'AXONIQ-2001',
    `A transaction may have at most ${LONG_IDS_MAX} aggregates whose identifier exceeds ${LONG_ID_LENGTH} characters; split it into smaller transactions`
  )
}

export function checkAggregates(scan: TransactionScan): ServerError | undefined {
  for (const [aggregateId, range] of scan.ranges) {
    const problem = checkAggregate(aggregateId, range.first)
    if (problem !== undefined) return problem
  }
  return undefined
}

/**
 * Returns an error if the aggregate id is too long (AXONIQ-2001), or the sequence number is not a non-negative safe integer (AXONIQ-2000).
 */
export function checkAggregate(aggregateId: string, sequenceNumber: number): ServerError | undefined {
  if (!isValidAggregateId(aggregateId)) {
    return new ServerError(
      'AXONIQ-2001',
      `An aggregate identifier may have at most ${AGGREGATE_ID_BYTES_MAX} bytes; the identifier that starts with ${aggregateId.slice(0, 40)} is too long`
    )
  }
  if (!Number.isSafeInteger(sequenceNumber) || sequenceNumber < 0) {
    return new ServerError(
      'AXONIQ-2000',
      `Invalid sequence number ${sequenceNumber} for aggregate ${aggregateId}`
    )
  }
  return undefined
}

/** Returns whether an aggregate id is short enough to fit in a key. Appends reject longer ids, so no stored aggregate has one. */
export function isValidAggregateId(aggregateId: string): boolean {
  return (
    aggregateId.length <= AGGREGATE_ID_BYTES_MAX / 3 ||
    Buffer.byteLength(aggregateId) <= AGGREGATE_ID_BYTES_MAX
  )
}

const CLASSIC_EVENT = messageSchema('event.Event')

/** In a DCB context, each append to an aggregate copies the aggregate's stored type into the log, however small the append is. */
const AGGREGATE_TYPE_BYTES_MAX = 1000

/**
 * Validates an `Event` of event.proto before it is stored, because a reader that cannot decode it would be blocked forever. Returns and
 * throws like `validateMessage`. Also throws AXONIQ-2001 if the aggregate type is too long.
 */
export function validateClassicEvent(event: Buffer): number {
  const entries = validateMessage(event, CLASSIC_EVENT)
  const typeBytes = event.length > AGGREGATE_TYPE_BYTES_MAX ? (readAggregateKey(event)?.type.length ?? 0) : 0
  if (typeBytes > AGGREGATE_TYPE_BYTES_MAX)
    throw new ServerError(
      'AXONIQ-2001',
      `An aggregate type may have at most ${AGGREGATE_TYPE_BYTES_MAX} bytes, but this one has ${typeBytes}. Use a shorter name`
    )
  return entries
}

/**
 * The most bytes that delivery adds to an event. A persistent stream has the largest envelope, 21 bytes. The token takes five bytes for the
 * first 2^35 events, and a DCB context also sets it as the sequence number.
 */
export const DELIVERY_BYTES_MAX = 32

/** A translation has at most this many times the size of the original, plus a few fields. An empty metadata entry grows the most. */
const GROWTH_FACTOR_MAX = 4
const GROWTH_BYTES_MAX = 64

/**
 * The size of each kind of message after translation for the other client API. Any context can become a DCB context later. A message is
 * validated first, because translating one with a million fields is expensive.
 */
const TRANSLATED_BYTES = {
  /** An `Event` of event.proto. */
  classicEvent(event: Buffer) {
    validateClassicEvent(event)
    return toDcbEvent(event).length
  },
  /** A `TaggedEvent` in stored form, which the caller has validated. */
  taggedEvent(stored: Buffer) {
    const tagged = withoutFormatByte(stored)
    return toClassicEvent(tagged, 0, longestKey(tagged)).length
  },
  /** A snapshot of either API. Snapshots are never translated. */
  snapshot: () => 0
}

/**
 * Throws AXONIQ-2001 unless every form in which readers get the event or snapshot fits in a message. Otherwise it would permanently block
 * every stream that reached it. Assumes that readers use the same message size limit as this server.
 */
export function checkDeliverableSize(
  kind: keyof typeof TRANSLATED_BYTES,
  message: Buffer,
  messageBytesMax: number
): void {
  if (isFarBelow(messageBytesMax, message.length)) return
  checkSize(message.length, 'this one has', messageBytesMax)
  checkSize(
    TRANSLATED_BYTES[kind](message),
    'translated between the classic and the DCB API, this one has',
    messageBytesMax
  )
}

/** Like `checkDeliverableSize`, for a stored event and an `AddTagsRequest`. An aggregate read copies the tag that it matched into the event. */
export function checkDeliverableWithTags(stored: Buffer, request: Buffer, messageBytesMax: number): void {
  if (isFarBelow(messageBytesMax, stored.length + request.length)) return
  const aggregate = longestKey(request)
  if (aggregate === undefined) return
  const { length } = asAggregateEvent(aggregate, stored, 0)
  checkSize(length, 'with the new tag as its aggregate, this one has', messageBytesMax)
}

function isFarBelow(messageBytesMax: number, bytes: number): boolean {
  return GROWTH_FACTOR_MAX * bytes + GROWTH_BYTES_MAX + DELIVERY_BYTES_MAX <= messageBytesMax
}

function longestKey(tagged: Buffer): AggregateKey | undefined {
  const bytesOf = ({ type, id }: AggregateKey) => type.length + id.length
  return taggedAggregateKeys(tagged).sort((a, b) => bytesOf(b) - bytesOf(a))[0]
}

function checkSize(bytes: number, subject: string, messageBytesMax: number): void {
  const bytesMax = messageBytesMax - DELIVERY_BYTES_MAX
  if (bytes <= bytesMax) return
  throw new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${bytesMax} bytes, but ${subject} ${bytes}. Together with its token, it would exceed the message size that readers accept (axoniq.axonserver.max-message-size)`
  )
}
