import { Inflights } from './inflights.js'
import { invariant } from './invariant.js'
import type { Index } from './types.js'

/**
 * How the leader replicates to a peer.
 * - `probe`: one append at a time, to find the last index at which the logs match.
 * - `replicate`: appends are pipelined.
 * - `snapshot`: only heartbeats are sent until the peer has installed the snapshot.
 */
export const ProgressState = { probe: 0, replicate: 1, snapshot: 2 } as const
export type ProgressState = (typeof ProgressState)[keyof typeof ProgressState]

const STATE_NAMES = ['StateProbe', 'StateReplicate', 'StateSnapshot']

export interface ProgressLimits {
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
}

/** The leader's view of one member's replication progress (Raft figure 2: nextIndex, matchIndex). Invariant: match < next. */
export class Progress {
  match: Index = 0
  state: ProgressState = ProgressState.probe
  /** In the `snapshot` state: the index of the snapshot being sent to the peer. */
  pendingSnapshot: Index = 0
  /** Whether the peer has responded since the last quorum check. */
  recentActive = false
  /** Whether appends are paused until the peer responds. */
  paused = false
  /** Whether the next entries for this peer are being loaded from disk. */
  loading = false
  /** Whether the peer must receive a snapshot before any entries, even if it could catch up from the log. */
  needsSnapshot = false
  /** The last commit index sent to the peer. It is lowered if the peer turns out to be missing entries. */
  sentCommit: Index = 0
  readonly inflights: Inflights

  constructor(
    public next: Index,
    public isLearner: boolean,
    readonly limits: ProgressLimits,
    inflights?: Inflights
  ) {
    this.inflights = inflights ?? new Inflights(limits.inflightMessagesMax, limits.inflightBytesMax)
  }

  get isPaused(): boolean {
    return this.state === ProgressState.snapshot || this.paused
  }

  /** Returns a shallow copy. Both objects share `inflights`, so only one of them may be used afterwards. */
  clone(): Progress {
    const copy = new Progress(this.next, this.isLearner, this.limits, this.inflights)
    copy.match = this.match
    copy.state = this.state
    copy.pendingSnapshot = this.pendingSnapshot
    copy.recentActive = this.recentActive
    copy.paused = this.paused
    copy.loading = this.loading
    copy.needsSnapshot = this.needsSnapshot
    copy.sentCommit = this.sentCommit
    return copy
  }

  becomeProbe(): void {
    // The peer may have installed the pending snapshot, so start probing after it.
    const pending = this.state === ProgressState.snapshot ? this.pendingSnapshot : 0
    this.#become(ProgressState.probe)
    this.next = Math.max(this.match, pending) + 1
    this.sentCommit = Math.min(this.sentCommit, this.next - 1)
  }

  becomeReplicate(): void {
    this.#become(ProgressState.replicate)
    this.next = this.match + 1
  }

  becomeSnapshot(index: Index): void {
    this.#become(ProgressState.snapshot)
    this.pendingSnapshot = index
    this.needsSnapshot = false
    this.next = index + 1
    this.sentCommit = index
  }

  /** Records that an append with `count` entries was sent. */
  sentEntries(count: number, bytes: number): void {
    invariant(this.state !== ProgressState.snapshot, 'sending append in unhandled state StateSnapshot')
    if (this.state === ProgressState.probe) {
      if (count > 0) this.paused = true
      return
    }
    if (count > 0) {
      // Advance optimistically, assuming that the append will arrive.
      this.next += count
      this.inflights.add(this.next - 1, bytes)
    }
    this.paused = this.inflights.isFull
  }

  sentCommitTo(commit: Index): void {
    this.sentCommit = commit
  }

  /** Returns whether sending this commit index could advance the peer's commit index. */
  canBumpCommit(commit: Index): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1
  }

  /** Records that the peer has acknowledged all entries up to `index`. Returns false if the acknowledgement is stale. */
  maybeUpdate(index: Index): boolean {
    if (index <= this.match) return false
    this.match = index
    this.next = Math.max(this.next, index + 1)
    this.paused = false
    return true
  }

  /**
   * Lowers `next` after the peer has rejected an append. `rejected` is the index that preceded the append's entries, and `hint` is the
   * highest index at which the logs may match. Returns false if the rejection is stale.
   */
  maybeDecreaseTo(rejected: Index, hint: Index): boolean {
    if (this.state === ProgressState.snapshot) return false
    // The peer has acknowledged this index, so probing again at once could only repeat the exchange, without pause.
    if (rejected <= this.match) return false
    if (this.state === ProgressState.replicate) {
      this.next = this.match + 1
    } else {
      if (this.next - 1 !== rejected) return false
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
      this.paused = false
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1)
    return true
  }

  toString(): string {
    const { count, isFull } = this.inflights
    let text = `${STATE_NAMES[this.state]} match=${this.match} next=${this.next}`
    if (this.isLearner) text += ' learner'
    if (this.isPaused) text += ' paused'
    if (this.pendingSnapshot > 0) text += ` pendingSnap=${this.pendingSnapshot}`
    if (!this.recentActive) text += ' inactive'
    if (count > 0) text += ` inflight=${count}${isFull ? '[full]' : ''}`
    return text
  }

  #become(state: ProgressState): void {
    this.paused = false
    this.pendingSnapshot = 0
    this.state = state
    this.inflights.reset()
  }
}
