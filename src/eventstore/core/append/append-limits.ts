import { ENTRIES_MAX, ServerError, scanEvent } from '../../../wire/index.js'
import { AGGREGATE_ID_BYTES_MAX } from '../state/keys.js'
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
