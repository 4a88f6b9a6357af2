import type { Clock, Timer } from '../clock.js'
import type { Account } from './account.js'

/** What loans need from their resource. */
export interface Lender {
  readonly clock: Clock
  canLend(client: Account, amount: number): boolean
  change(client: Account, amount: number): void
}

/** Queued loans are checked at least this often. A large release triggers a check immediately. */
const CHECK_INTERVAL_MS = 100
/** The queued loans of a client time out if it is granted none for this long. */
export const STARVED_MS_MAX = 60_000
/** Each borrower may copy what it has borrowed, so this limits the work in one event loop iteration. */
const GRANTED_PER_ITERATION_MAX = 32 * 1024 * 1024

/** Memory for work that can wait, such as the buffers of a read. Create one with `Reservation.borrow`. */
export class Loan {
  state: 'queued' | 'granted' | 'repaid' = 'queued'

  constructor(
    private readonly queue: LoanQueue,
    readonly client: Account,
    readonly amount: number,
    readonly onGranted: () => void,
    readonly onTimeout: () => void
  ) {}

  get isGranted(): boolean {
    return this.state === 'granted'
  }

  /** Returns the memory, or stops waiting for it. Idempotent. */
  repay(): void {
    this.queue.repay(this)
  }
}

interface WaitingClient {
  readonly loans: Set<Loan>
  sinceMs: number
}

/**
 * Grants loans as memory becomes available: in order within each client, and round-robin between clients. Each queued loan belongs to an
 * open call, whose own memory is charged, so the queue is bounded.
 */
export class LoanQueue {
  /** Number of queued loans. */
  size = 0
  readonly #waiting = new Map<Account, WaitingClient>()
  #timer: Timer | undefined
  #isScheduled = false

  constructor(private readonly lender: Lender) {}

  /** Grants the loan immediately if it can, without calling `onGranted`. Otherwise queues it. */
  request(loan: Loan): void {
    const { client } = loan
    client.holders++
    let waiting = this.#waiting.get(client)
    if (waiting === undefined && this.lender.canLend(client, loan.amount)) {
      this.#grant(loan)
      return
    }
    waiting ??= { loans: new Set(), sinceMs: this.lender.clock.monotonicMs() }
    waiting.loans.add(loan)
    this.#waiting.set(client, waiting)
    this.size++
    this.#timer ??= this.lender.clock.every(CHECK_INTERVAL_MS, () => this.#expire())
  }

  repay(loan: Loan): void {
    const { state } = loan
    if (state === 'repaid') return
    loan.state = 'repaid'
    loan.client.holders--
    if (state === 'granted') this.#lend(loan.client, -loan.amount)
    else this.#dequeue(loan)
  }

  /** The clients that have queued loans. */
  get clients(): Iterable<Account> {
    return this.#waiting.keys()
  }

  /** Grants the queued loans that fit, in a later event loop iteration. */
  schedule(): void {
    if (this.#isScheduled || this.size === 0) return
    this.#isScheduled = true
    this.lender.clock.defer(() => {
      this.#isScheduled = false
      this.#grantQueued()
    })
  }

  #grantQueued(): void {
    let granted = 0
    // A client that is served moves to the end of the map, where this loop visits it again.
    for (const [client, waiting] of this.#waiting) {
      const [loan] = waiting.loans
      if (!this.lender.canLend(client, loan!.amount)) continue
      this.#dequeue(loan!)
      if (this.#waiting.delete(client)) this.#waiting.set(client, waiting)
      waiting.sinceMs = this.lender.clock.monotonicMs()
      this.#grant(loan!)
      loan!.onGranted()
      granted += loan!.amount
      if (granted < GRANTED_PER_ITERATION_MAX) continue
      this.schedule()
      return
    }
  }

  #expire(): void {
    const cutoffMs = this.lender.clock.monotonicMs() - STARVED_MS_MAX
    for (const { loans, sinceMs } of this.#waiting.values())
      if (sinceMs <= cutoffMs)
        for (const loan of loans) {
          loan.repay()
          loan.onTimeout()
        }
    this.schedule()
  }

  #grant(loan: Loan): void {
    loan.state = 'granted'
    this.#lend(loan.client, loan.amount)
  }

  #lend(client: Account, amount: number): void {
    client.addBorrowed(amount)
    this.lender.change(client, amount)
  }

  #dequeue(loan: Loan): void {
    const { loans } = this.#waiting.get(loan.client)!
    loans.delete(loan)
    if (loans.size === 0) this.#waiting.delete(loan.client)
    if (--this.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
