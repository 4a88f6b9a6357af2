import { ServerError } from '../../../wire/index.js'
import type { SequenceConflict, TransactionScan } from '../../core/append/transaction-scan.js'
import type { ApiServices } from '../../core/feature.js'
import type { AggregateIndex } from '../../core/index/aggregate-index.js'
import { type MapKey, mapKey } from '../../core/index/map-key.js'

/** The sequence number reservations held by one transaction. */
export type TransactionReservations = readonly (readonly [aggregateId: string, SequenceReservation])[]

/** The highest sequence number reserved for an aggregate, and the number of in-flight transactions that share the reservation. */
interface SequenceReservation {
  last: number
  transactions: number
}

/**
 * Checks sequence numbers before a transaction is proposed, so that most conflicts are rejected without a write. The check in `apply`
 * remains authoritative.
 */
export class SequenceReserver {
  /** Sequence numbers reserved by transactions that are proposed but not yet applied. Reservations are local to the proposing node. */
  readonly #reserved = new Map<MapKey, SequenceReservation>()

  constructor(
    private readonly store: Pick<ApiServices, 'caughtUp'>,
    private readonly index: () => AggregateIndex
  ) {}

  /** Reserves the transaction's sequence numbers. Rejects with AXONIQ-2000 unless they directly follow the stored or reserved ones. */
  reserve(scan: TransactionScan): TransactionReservations | Promise<TransactionReservations> {
    const isKnown = !this.#isCold(scan)
    if (isKnown && this.#conflict(scan) === undefined) return this.#reserveAll(scan)
    return this.#reserveLater(scan)
  }

  /**
   * Releases the reservations once the transaction's outcome is known. If the transaction failed, in-flight transactions that depend on it
   * will fail in `apply` too. The whole reservation is then dropped, and later transactions are checked against the applied state.
   */
  release(reserved: TransactionReservations, failed: boolean): void {
    for (const [id, reservation] of reserved) {
      reservation.transactions--
      if (reservation.transactions > 0 && !failed) continue
      if (this.#reserved.get(mapKey(id)) === reservation) this.#reserved.delete(mapKey(id))
    }
  }

  async #reserveLater(scan: TransactionScan): Promise<TransactionReservations> {
    await this.#load(scan)
    if (this.#conflict(scan) !== undefined) {
      // A follower or a new leader may not yet have applied an append that another node has already acknowledged to the client.
      await this.store.caughtUp()
      await this.#load(scan)
    }
    const conflict = this.#conflict(scan)
    if (conflict !== undefined) throw conflict
    return this.#reserveAll(scan)
  }

  #load(scan: TransactionScan): Promise<void> | undefined {
    return this.#isCold(scan) ? this.index().load([...scan.ranges.keys()]) : undefined
  }

  #isCold(scan: TransactionScan): boolean {
    for (const id of scan.ranges.keys()) if (this.#highest(id) === undefined) return true
    return false
  }

  #conflict(scan: TransactionScan): Error | undefined {
    for (const [aggregateId, { first }] of scan.ranges) {
      const highest = this.#highest(aggregateId)
      if (highest !== undefined && first !== highest + 1)
        return invalidSequenceError({ aggregateId, expected: highest + 1, actual: first })
    }
    return undefined
  }

  #highest(aggregateId: string): number | undefined {
    return this.#reserved.get(mapKey(aggregateId))?.last ?? this.index().highestSequence(aggregateId)
  }

  #reserveAll(scan: TransactionScan): TransactionReservations {
    return [...scan.ranges].map(([id, { last }]) => [id, this.#reserveOne(id, last)] as const)
  }

  #reserveOne(aggregateId: string, last: number): SequenceReservation {
    let reservation = this.#reserved.get(mapKey(aggregateId))
    if (reservation === undefined) {
      reservation = { last, transactions: 0 }
      this.#reserved.set(mapKey(aggregateId), reservation)
    }
    reservation.last = last
    reservation.transactions++
    return reservation
  }
}

/**
 * Checks that each aggregate's new events directly follow its last stored event. Returns AXONIQ-2000 on a conflict, and undefined
 * otherwise. The check uses only applied state, so every replica reaches the same result.
 */
export function checkSequences(scan: TransactionScan, index: AggregateIndex): ServerError | undefined {
  if (scan.conflict !== undefined) return invalidSequenceError(scan.conflict)
  for (const [aggregateId, range] of scan.ranges) {
    const highest = index.highestSequence(aggregateId)
    if (highest === undefined)
      throw new Error(`the highest sequence number of ${aggregateId} was not loaded before the check`)
    if (range.first !== highest + 1) {
      return invalidSequenceError({ aggregateId, expected: highest + 1, actual: range.first })
    }
  }
  return undefined
}

/** Creates the error for a sequence number conflict. Do not change its text: clients match it, and failed schedules store it. */
export function invalidSequenceError(conflict: SequenceConflict): ServerError {
  return new ServerError(
    'AXONIQ-2000',
    `Invalid sequence number ${conflict.actual} for aggregate ${conflict.aggregateId}, expected ${conflict.expected}`
  )
}
