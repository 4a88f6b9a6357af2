import type { Account, ContentHolder, Evictable, Owner } from './account.js'
import type { Loan } from './loan.js'

/** What a reservation needs from its resource. */
export interface Ledger {
  accountOf(owner: Owner): Account
  fits(client: Account, amount: number): boolean
  change(client: Account, amount: number): void
  refuse(client: Account, amount: number): string
  lend(client: Account, amount: number, onGranted: () => void, onTimeout: (reason: string) => void): Loan
}

/**
 * The amount of a resource that one call, message or search holds, charged to its client, its caller, its context and the node. It starts
 * at 0. Closing it releases everything, and later charges are ignored, so a late callback cannot leak.
 */
export class Reservation implements Evictable {
  amount = 0
  evictionIndex = -1
  /** Set if the work may hold events or snapshots. It takes effect only together with `onEvict`. */
  holder: ContentHolder | undefined
  #client: Account
  #onEvict: ((reason: string) => void) | undefined
  #isClosed = false

  constructor(
    private readonly ledger: Ledger,
    public owner: Owner,
    client = ledger.accountOf(owner)
  ) {
    this.#client = client
    client.holders++
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Returns whether `amount` more is within the limits. Pass 0 to ask whether the owner is within its limits now. */
  fits(amount: number): boolean {
    return this.ledger.fits(this.#client, amount)
  }

  /** Charges `amount` if it fits. Otherwise returns false, and the work should fail with `refuse`. */
  tryCharge(amount: number): boolean {
    if (!this.fits(amount)) return false
    this.charge(amount)
    return true
  }

  /** Charges memory that has been allocated already, regardless of the limits. If usage gets far above them, the node evicts. */
  charge(amount: number): void {
    if (this.#isClosed || amount === 0) return
    this.amount += amount
    this.ledger.change(this.#client, amount)
  }

  release(amount: number): void {
    this.charge(-Math.min(amount, this.amount))
  }

  /** Counts a refusal of `amount`, and returns the message for it, which names the limit and its properties. */
  refuse(amount: number): string {
    return this.ledger.refuse(this.#client, amount)
  }

  /**
   * Borrows memory for work that can wait. If the loan is not granted at once, `onGranted` is called when it is. If the client is granted
   * nothing for a minute, this reservation is evicted. The borrower must always repay the loan, even after the reservation has closed.
   */
  borrow(bytes: number, onGranted: () => void): Loan {
    return this.ledger.lend(this.#client, bytes, onGranted, reason => this.evict(reason))
  }

  /** Opens another reservation for the same owner, for memory that may outlive this one. */
  fork(): Reservation {
    return new Reservation(this.ledger, this.owner, this.#isClosed ? undefined : this.#client)
  }

  /** Moves the reservation to another owner regardless of the limits, for example once the caller has been authenticated. */
  transfer(owner: Owner): void {
    this.owner = owner
    if (this.#isClosed) return
    const client = this.ledger.accountOf(owner)
    this.#detach()
    this.#client = client
    client.holders++
    this.ledger.change(client, this.amount)
    if (this.#onEvict !== undefined) client.addEvictable(this)
  }

  /** Allows eviction. `listener` must end the work that holds the memory. It replaces any earlier listener. */
  onEvict(listener: (reason: string) => void): void {
    if (this.#isClosed) return
    this.#onEvict = listener
    this.#client.addEvictable(this)
  }

  evict(reason: string): void {
    this.#onEvict?.(reason)
    this.close()
  }

  /** Releases everything. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#detach()
    this.#onEvict = undefined
    this.holder = undefined
    this.amount = 0
  }

  #detach(): void {
    this.#client.holders--
    this.#client.removeEvictable(this)
    if (this.amount !== 0) this.ledger.change(this.#client, -this.amount)
  }
}
