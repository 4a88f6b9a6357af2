import { ServerError } from '../../../wire/index.js'
import type { SequenceConflict, TransactionScan } from '../../core/append/transaction-scan.js'
import type { AggregateIndex } from '../../core/index/aggregate-index.js'

/**
 * Checks that each aggregate's events directly follow its last stored event. Returns undefined when the transaction may be stored. All
 * members of a group decide the same, because only applied state is used.
 */
export function checkSequences(scan: TransactionScan, index: AggregateIndex): ServerError | undefined {
  if (scan.conflict !== undefined) return invalidSequence(scan.conflict)
  for (const [aggregateId, range] of scan.ranges) {
    const highest = index.highestSequence(aggregateId)
    if (highest === undefined)
      throw new Error(`the highest sequence number of ${aggregateId} was not prepared`)
    if (range.first !== highest + 1) {
      return invalidSequence({ aggregateId, expected: highest + 1, actual: range.first })
    }
  }
  return undefined
}

export function invalidSequence(conflict: SequenceConflict): ServerError {
  return new ServerError(
    'AXONIQ-2000',
    `Invalid sequence number ${conflict.actual} for aggregate ${conflict.aggregateId}, expected ${conflict.expected}`
  )
}
