import type { Index, ReadState, Term } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import { RetryableReadError } from '../errors.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById } from '../members/membership.js'
import type { SharedResources } from '../shared.js'
import type { Replica } from './replica.js'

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
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {}

  get count(): number {
    let count = this.#waiting.length + (this.#inFlight?.waiters.length ?? 0)
    for (const { waiters } of this.#confirmed) count += waiters.length
    return count
  }

  /** Whether this member is a backup that has had no leader for at least `waitForLeaderMs`. */
  get isLeaderlessBackup(): boolean {
    const { replica } = this
    if (replica.hasLeader || !isBackup(replica.membership)) return false
    return replica.core.raft.electionElapsed * this.shared.ticks.tickMs >= this.shared.timing.waitForLeaderMs
  }

  /** Resolves once this node has applied everything that was committed before the call. */
  wait(): Promise<void> {
    const { limits, now } = this.shared
    this.replica.wake()
    if (this.count >= limits.readsMax) {
      return Promise.reject(
        new RetryableReadError(this.replica.group, `${limits.readsMax} reads are already pending`)
      )
    }
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject, sinceMs: now() }))
  }

  /** Sends a ReadIndex request for the waiting reads, unless one is in flight or there is no leader. */
  sendRequest(): void {
    if (this.#inFlight !== undefined || this.#waiting.length === 0 || !this.replica.hasLeader) return
    const { core } = this.replica
    const sentMs = this.shared.now()
    const waiters = this.#waiting
    this.#waiting = []
    // Start at a random id. Otherwise, after a restart, a late response to an old request could match a new request.
    const context = (this.#lastContext ?? Math.floor(this.shared.random() * FIRST_CONTEXT_MAX)) + 1
    this.#lastContext = context
    const error = core.readIndex(context)
    if (error !== undefined) {
      this.#reject(waiters, 'too many reads are awaiting confirmation')
      return
    }
    this.#inFlight = { context, term: core.hardState.term, sentMs, waiters }
  }

  /** Handles a ReadIndex response. The reads that it confirms resolve once `index` is applied, which may be immediately. */
  confirm({ context, index }: ReadState): void {
    const inFlight = this.#inFlight
    if (inFlight?.context !== context) return
    this.#inFlight = undefined
    if (index <= this.replica.applied.index) for (const { resolve } of inFlight.waiters) resolve()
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

  /** Rejects reads that have timed out waiting for confirmation or for a leader. */
  expire(nowMs: number): void {
    if (this.count === 0) return
    const { replica, peers } = this
    const { minElectionMs, readTimeoutMs, waitForLeaderMs } = this.shared.timing
    this.#expireAll(nowMs - readTimeoutMs)
    // If a follower's request is still in flight after an election timeout, assume that a message was lost.
    if (!replica.isLeader && this.#inFlight !== undefined && this.#inFlight.sentMs <= nowMs - minElectionMs) {
      this.#requeue(this.#inFlight)
      replica.wake()
    }
    if (replica.hasLeader) return
    const notLeader = () => peers.notLeader()
    if (!isBackup(replica.membership)) this.#expireWaiting(nowMs - waitForLeaderMs, notLeader)
    // Wait until `isLeaderlessBackup` is true. When the barrier fails, callers check that flag to decide whether to serve stale data.
    else if (this.isLeaderlessBackup) this.#expireWaiting(nowMs, notLeader)
  }

  /** Rejects the reads that started at or before `beforeMs`. Later reads keep waiting for the same response. */
  #expireAll(beforeMs: number): void {
    const inFlight = this.#inFlight
    if (inFlight !== undefined) {
      const waiters = this.#rejectLate(inFlight.waiters, beforeMs, 'the leader did not respond in time')
      this.#inFlight = waiters.length === 0 ? undefined : { ...inFlight, waiters }
    }
    this.#expireWaiting(
      beforeMs,
      () => new RetryableReadError(this.replica.group, 'the request could not be sent to a leader in time')
    )
    this.#confirmed = this.#confirmed
      .map(({ index, waiters }) => ({
        index,
        waiters: this.#rejectLate(waiters, beforeMs, 'this node is behind on applying entries')
      }))
      .filter(({ waiters }) => waiters.length > 0)
  }

  /** Rejects the reads that started at or before `beforeMs` and have no request in flight. */
  #expireWaiting(beforeMs: number, error: () => unknown): void {
    const taken = this.#waiting.filter(({ sinceMs }) => sinceMs <= beforeMs)
    if (taken.length > 0) this.#waiting = this.#waiting.filter(({ sinceMs }) => sinceMs > beforeMs)
    for (const { reject } of taken) reject(error())
  }

  rejectAll(error: unknown): void {
    const waiters = [...this.#waiting, ...(this.#inFlight?.waiters ?? [])]
    for (const confirmed of this.#confirmed) waiters.push(...confirmed.waiters)
    this.#waiting = []
    this.#inFlight = undefined
    this.#confirmed = []
    for (const { reject } of waiters) reject(error)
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
    for (const { reject } of waiters) reject(new RetryableReadError(this.replica.group, reason))
  }
}

/** Returns whether this member is a backup, meaning that it stores the log but never leads. */
function isBackup(membership: Membership): boolean {
  const role = memberById(membership, membership.self)?.role
  return role !== undefined && role !== 'PRIMARY'
}
