import type { Index, RaftCore, ReadState, Term } from '../../core/index.js'
import { RetryableReadError } from '../errors.js'

interface Waiter {
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
  readonly sinceMs: number
}

interface SentRequest {
  readonly context: number
  readonly term: Term
  readonly sentMs: number
  readonly waiters: readonly Waiter[]
}

interface Confirmed {
  readonly index: Index
  readonly waiters: readonly Waiter[]
}

/** Upper bound for the random id of the first request. */
const FIRST_CONTEXT_MAX = 2 ** 32

/**
 * The pending linearizable reads of one group (dissertation §6.4). Reads are batched: one ReadIndex request is in flight at a time, and it
 * serves all reads that were waiting when it was sent.
 */
export class ReadBarriers {
  #waiting: Waiter[] = []
  #inFlight: SentRequest | undefined
  #confirmed: Confirmed[] = []
  #lastContext: number | undefined

  constructor(
    private readonly group: number,
    private readonly readsMax: number,
    private readonly random: () => number
  ) {}

  get count(): number {
    let count = this.#waiting.length + (this.#inFlight?.waiters.length ?? 0)
    for (const { waiters } of this.#confirmed) count += waiters.length
    return count
  }

  get isRequestDue(): boolean {
    return this.#inFlight === undefined && this.#waiting.length > 0
  }

  wait(nowMs: number): Promise<void> {
    if (this.count >= this.readsMax) {
      return Promise.reject(new RetryableReadError(this.group, `${this.readsMax} reads are already pending`))
    }
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject, sinceMs: nowMs }))
  }

  sendRequest(core: RaftCore, nowMs: number): void {
    if (!this.isRequestDue) return
    const waiters = this.#waiting
    this.#waiting = []
    // Start at a random id. Otherwise, after a restart, a late response to an old request could match a new request.
    const context = (this.#lastContext ?? Math.floor(this.random() * FIRST_CONTEXT_MAX)) + 1
    this.#lastContext = context
    const error = core.readIndex(context)
    if (error !== undefined) {
      this.#reject(waiters, 'too many reads are awaiting confirmation')
      return
    }
    this.#inFlight = { context, term: core.hardState.term, sentMs: nowMs, waiters }
  }

  /** Handles a ReadIndex response. The reads that it confirms resolve once `index` is applied, which may be immediately. */
  confirm({ context, index }: ReadState, applied: Index): void {
    const inFlight = this.#inFlight
    if (inFlight?.context !== context) return
    this.#inFlight = undefined
    if (index <= applied) for (const { resolve } of inFlight.waiters) resolve()
    else this.#confirmed.push({ index, waiters: inFlight.waiters })
  }

  applied(index: Index): void {
    if (this.#confirmed.length === 0) return
    const ready = this.#confirmed.filter(confirmed => confirmed.index <= index)
    if (ready.length === 0) return
    this.#confirmed = this.#confirmed.filter(confirmed => confirmed.index > index)
    for (const { waiters } of ready) for (const { resolve } of waiters) resolve()
  }

  /** Requeues the request in flight if the leader or the term has changed. The reads keep their original deadlines. */
  leadershipChanged(term: Term, isSame: boolean): void {
    const inFlight = this.#inFlight
    if (inFlight !== undefined && !(isSame && inFlight.term === term)) this.#requeue(inFlight)
  }

  /** Requeues the request in flight if it was sent at or before `beforeMs`, assuming that a message was lost. Returns true if so. */
  retryRequest(beforeMs: number): boolean {
    const inFlight = this.#inFlight
    if (inFlight === undefined || inFlight.sentMs > beforeMs) return false
    this.#requeue(inFlight)
    return true
  }

  /** Rejects the reads that started at or before `beforeMs`. Later reads keep waiting for the same response. */
  expire(beforeMs: number): void {
    const inFlight = this.#inFlight
    if (inFlight !== undefined) {
      const waiters = this.#rejectLate(inFlight.waiters, beforeMs, 'the leader did not respond in time')
      this.#inFlight = waiters.length === 0 ? undefined : { ...inFlight, waiters }
    }
    this.expireWaiting(
      beforeMs,
      () => new RetryableReadError(this.group, 'the request could not be sent to a leader in time')
    )
    this.#confirmed = this.#confirmed
      .map(({ index, waiters }) => ({
        index,
        waiters: this.#rejectLate(waiters, beforeMs, 'this node is behind on applying entries')
      }))
      .filter(({ waiters }) => waiters.length > 0)
  }

  /** Rejects the reads that started at or before `beforeMs` and have no request in flight. */
  expireWaiting(beforeMs: number, error: () => unknown): void {
    for (const { reject } of this.#takeWaiting(beforeMs)) reject(error())
  }

  rejectAll(error: unknown): void {
    const waiters = [...this.#waiting, ...(this.#inFlight?.waiters ?? [])]
    for (const confirmed of this.#confirmed) waiters.push(...confirmed.waiters)
    this.#waiting = []
    this.#inFlight = undefined
    this.#confirmed = []
    for (const { reject } of waiters) reject(error)
  }

  #takeWaiting(beforeMs: number): readonly Waiter[] {
    const taken = this.#waiting.filter(({ sinceMs }) => sinceMs <= beforeMs)
    if (taken.length > 0) this.#waiting = this.#waiting.filter(({ sinceMs }) => sinceMs > beforeMs)
    return taken
  }

  /** Moves a request's reads back to the queue for the next request. A late response to the old request is ignored. */
  #requeue({ waiters }: SentRequest): void {
    this.#inFlight = undefined
    this.#waiting = [...waiters, ...this.#waiting]
  }

  /** Rejects the expired reads and returns the rest. */
  #rejectLate(waiters: readonly Waiter[], beforeMs: number, reason: string): readonly Waiter[] {
    const isLate = ({ sinceMs }: Waiter) => sinceMs <= beforeMs
    if (!waiters.some(isLate)) return waiters
    this.#reject(waiters.filter(isLate), reason)
    return waiters.filter(waiter => !isLate(waiter))
  }

  #reject(waiters: readonly Waiter[], reason: string): void {
    for (const { reject } of waiters) reject(new RetryableReadError(this.group, reason))
  }
}
