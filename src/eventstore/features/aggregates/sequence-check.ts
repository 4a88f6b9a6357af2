import { ServerError } from '../../../wire/index.js'
import type { SequenceConflict, TransactionScan } from '../../core/append/transaction-scan.js'
import type { AggregateIndex } from '../../core/index/aggregate-index.js'

export type Reserved = readonly (readonly [aggregateId: string, reservation: Reservation])[]

export interface SequenceCheckPorts {
  readonly index: () => AggregateIndex
  /** Resolves when this node has applied everything that was committed before the call; undefined when it is never behind. */
  readonly caughtUp: () => Promise<void> | undefined
}

/**
 * Checks sequence numbers before a transaction is proposed, so that most conflicts are refused before anything is written. The check in
 * `apply` is the decisive one.
 */
export class SequenceCheck {
  readonly #reservations = new SequenceReservations()

  constructor(private readonly ports: SequenceCheckPorts) {}

  /** Throws when the sequence numbers are not the next ones of their aggregates. */
  reserve(scan: TransactionScan): Reserved | Promise<Reserved> {
    const isKnown = !this.#isCold(scan)
    if (isKnown && this.#conflict(scan) === undefined) return this.#reserveAll(scan)
    return this.#reserveLater(scan)
  }

  release(reserved: Reserved, failed: boolean): void {
    for (const [id, reservation] of reserved) this.#reservations.release(id, reservation, failed)
  }

  async #reserveLater(scan: TransactionScan): Promise<Reserved> {
    await this.#load(scan)
    if (this.#conflict(scan) !== undefined) {
      // A new leader, or a follower, may not have applied yet what another node has already confirmed to the client.
      await this.ports.caughtUp()
      await this.#load(scan)
    }
    const conflict = this.#conflict(scan)
    if (conflict !== undefined) throw conflict
    return this.#reserveAll(scan)
  }

  #load(scan: TransactionScan): Promise<void> | undefined {
    return this.#isCold(scan) ? this.ports.index().load([...scan.ranges.keys()]) : undefined
  }

  #isCold(scan: TransactionScan): boolean {
    for (const id of scan.ranges.keys()) if (this.#highest(id) === undefined) return true
    return false
  }

  #conflict(scan: TransactionScan): Error | undefined {
    for (const [aggregateId, { first }] of scan.ranges) {
      const highest = this.#highest(aggregateId)
      if (highest !== undefined && first !== highest + 1)
        return invalidSequence({ aggregateId, expected: highest + 1, actual: first })
    }
    return undefined
  }

  #highest(aggregateId: string): number | undefined {
    return this.#reservations.highest(aggregateId) ?? this.ports.index().highestSequence(aggregateId)
  }

  #reserveAll(scan: TransactionScan): Reserved {
    return [...scan.ranges].map(([id, { last }]) => [id, this.#reservations.reserve(id, last)] as const)
  }
}
export interface Reservation {
  last: number
  transactions: number
}

/**
 * Sequence numbers of transactions that are proposed and not yet applied. They let conflicting transactions fail early; the check in
 * `apply` is the decisive one. They exist only in the memory of the proposing node.
 */
export class SequenceReservations {
  readonly #reserved = new Map<string, Reservation>()

  get size(): number {
    return this.#reserved.size
  }

  highest(aggregateId: string): number | undefined {
    return this.#reserved.get(aggregateId)?.last
  }

  reserve(aggregateId: string, last: number): Reservation {
    let reservation = this.#reserved.get(aggregateId)
    if (reservation === undefined) {
      reservation = { last, transactions: 0 }
      this.#reserved.set(aggregateId, reservation)
    }
    reservation.last = last
    reservation.transactions++
    return reservation
  }

  /**
   * Called when the outcome of a transaction is known. After a failure, the transactions that follow on it fail in `apply` too. So later
   * transactions are checked against the applied state again.
   */
  release(aggregateId: string, reservation: Reservation, failed: boolean): void {
    reservation.transactions--
    if (reservation.transactions > 0 && !failed) return
    if (this.#reserved.get(aggregateId) === reservation) this.#reserved.delete(aggregateId)
  }
}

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
