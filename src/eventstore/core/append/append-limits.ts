import { ServerError } from '../../../wire/index.js'
import { AGGREGATE_ID_BYTES_MAX } from '../state/keys.js'
import type { TransactionScan } from './transaction-scan.js'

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
  if (count > limits.eventsMax) {
    return new ServerError(
      'AXONIQ-2002',
      `A transaction may have at most ${limits.eventsMax} events (axoniq.axonserver.max-events-per-transaction); split it into smaller transactions`
    )
  }
  if (bytes > limits.transactionBytesMax) {
    return new ServerError(
      'AXONIQ-2001',
      `A transaction may have at most ${limits.transactionBytesMax} bytes (myelin.event.max-transaction-size); split it into smaller transactions, or raise the limit`
    )
  }
  return undefined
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
  if (
    aggregateId.length > AGGREGATE_ID_BYTES_MAX / 3 &&
    Buffer.byteLength(aggregateId) > AGGREGATE_ID_BYTES_MAX
  ) {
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
  return checkAggregate(aggregateId, 0) === undefined
}
