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
