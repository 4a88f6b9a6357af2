import { InFlightMap } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import type { SequenceConflict, TransactionScan } from '../../core/append/transaction-scan.js'
import { type ApiServices, throwIfServerError } from '../../core/feature.js'
import type { AggregateIndex } from '../../core/index/aggregate-index.js'
import { type MapKey, mapKey } from '../../core/index/map-key.js'
import { APPEND_SLICE_COST, WorkCost } from '../../core/pacing/time-slicer.js'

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
  readonly #reserved = new InFlightMap<MapKey, SequenceReservation>()

  constructor(
    private readonly store: Pick<ApiServices, 'caughtUp'>,
    private readonly index: () => AggregateIndex
  ) {}

  /**
   * Reserves the transaction's sequence numbers, if they directly follow the stored or reserved ones. Otherwise rejects with AXONIQ-2000,
   * unless only a reservation is in the way. Such a transaction reserves nothing, and is checked only when it is applied. So is one with too
   * many aggregates for one time slice.
   */
  reserve(scan: TransactionScan): TransactionReservations | Promise<TransactionReservations> {
    if (hasManyAggregates(scan)) return []
    const isKnown = !this.#isCold(scan)
    if (isKnown && this.#isNext(scan)) return this.#reserveAll(scan)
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
    for (let isCaughtUp = false; ; isCaughtUp = true) {
      while (this.#isCold(scan)) await this.index().load([...scan.ranges.keys()])
      if (this.#isNext(scan)) return this.#reserveAll(scan)
      if (isCaughtUp) {
        // Only stored events justify a conflict. A reserved transaction may never commit, and a client that reloads would not see it yet.
        throwIfServerError(checkSequences(scan, this.index()))
        return []
      }
      // A follower or a new leader may not yet have applied an append that another node has already acknowledged to the client.
      await this.store.caughtUp()
    }
  }

  #isCold(scan: TransactionScan): boolean {
    for (const id of scan.ranges.keys()) if (this.index().highestSequence(id) === undefined) return true
    return false
  }

  /** Call this only in the same tick in which `#isCold` has returned false. */
  #isNext(scan: TransactionScan): boolean {
    for (const [id, { first }] of scan.ranges) {
      const highest = this.#reserved.get(mapKey(id))?.last ?? this.index().highestSequence(id)!
      if (first !== highest + 1) return false
    }
    return true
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
  for (const [aggregateId, { first }] of scan.ranges) {
    const refusal = checkSequence(aggregateId, first, index)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

/** Like `checkSequences`, for one aggregate whose first new sequence number is `first`. */
export function checkSequence(
  aggregateId: string,
  first: number,
  index: AggregateIndex
): ServerError | undefined {
  const highest = index.highestSequence(aggregateId)
  if (highest === undefined)
    throw new Error(`the highest sequence number of ${aggregateId} was not loaded before the check`)
  return first === highest + 1
    ? undefined
    : invalidSequenceError({ aggregateId, expected: highest + 1, actual: first })
}

/** Returns the cost of loading and checking the sequence numbers of some aggregates, in the units of `WorkCost`. */
export function lookupCost(aggregates: number, idCharacters: number): number {
  return aggregates * WorkCost.block + idCharacters / 2
}

/** Returns whether checking a transaction's sequence numbers takes more than one time slice. */
export function hasManyAggregates({ ranges, idCharacters }: TransactionScan): boolean {
  return lookupCost(ranges.size, idCharacters) > APPEND_SLICE_COST
}

/** Creates the error for a sequence number conflict. Do not change its text: clients match it, and failed schedules store it. */
export function invalidSequenceError(conflict: SequenceConflict): ServerError {
  return new ServerError(
    'AXONIQ-2000',
    `Invalid sequence number ${conflict.actual} for aggregate ${conflict.aggregateId}, expected ${conflict.expected}`
  )
}
