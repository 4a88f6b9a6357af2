import type { Member } from '../../consensus/index.js'
import type { ContextFailure } from '../rpc/protocol.js'
import { hasCaughtUp, type LeaderView } from './next-step.js'

/** The leader's view of a pending membership change. */
export interface StallCheckInput extends Omit<LeaderView, 'sinceMs'> {
  /** Describes what the change is waiting for. */
  readonly waitsFor: string
  /** The members that cannot be removed yet, because they may hold the last copy of old events. */
  readonly lastCopyHolders: readonly Member[]
  /** A counter that increases while other members fetch the old events from the `needed` members. */
  readonly oldEventsHeld: number
  /** Why the last proposal failed, if it did. */
  readonly proposalFailure: string | undefined
}

/** The most recent progress of a membership change. */
export interface ChangeProgress {
  /** A fingerprint that changes whenever the membership change advances. */
  readonly fingerprint: string
  /** Monotonic time at which the fingerprint last changed. */
  readonly atMs: number
}

/** Why a membership change is stuck, and what to do about it. */
export type MembershipStallReason = Required<Pick<ContextFailure, 'reason' | 'remedy'>>

const TRANSFER_FAILURES_TO_REPORT = 3
/** Proposals are retried several times a second and also fail during elections, so only sustained failure is reported. */
const FAILING_PROPOSALS_MS = 10_000
const NO_PROGRESS_MS = 60_000
/** Longer than `NO_PROGRESS_MS`, because fetching old events shows progress only once per segment. */
const NO_OLD_EVENTS_MS = 5 * 60_000
const OR_REVERT = 'or revert the change'

/** Returns a new progress record, stamped with `nowMs`, if the membership change has advanced. Otherwise returns `before`. */
export function trackProgress(
  before: ChangeProgress | undefined,
  facts: StallCheckInput,
  nowMs: number
): ChangeProgress {
  const { membership, peers, oldEventsHeld } = facts
  // Ignore members that are caught up: their match index advances with every append, regardless of the change.
  const behind = peers.filter(peer => !hasCaughtUp(peer, facts) && peer.isActive).map(({ match }) => match)
  const fingerprint = JSON.stringify([membership.members, membership.conf.outgoing, behind, oldEventsHeld])
  // A pending state transfer counts as progress. A stalled transfer times out and is reported separately, and a transfer that has not
  // started is merely queued behind those of other contexts.
  const isCatchingUp = peers.some(({ isActive, state }) => isActive && state !== 'replicate')
  return before?.fingerprint === fingerprint && !isCatchingUp ? before : { fingerprint, atMs: nowMs }
}

/** Returns why the change is stuck and what to do, or undefined if it is not stuck. `idleMs` is the time since it last made progress. */
export function detectStall(facts: StallCheckInput, idleMs: number): MembershipStallReason | undefined {
  const { peers, lastCopyHolders, proposalFailure, waitsFor } = facts
  for (const { node, state, transferFailures } of peers) {
    if (state === 'replicate' || (transferFailures?.count ?? 0) < TRANSFER_FAILURES_TO_REPORT) continue
    return {
      reason: `the state transfer to ${node} keeps failing: ${transferFailures!.message}`,
      remedy: `Fix the cause on ${node} or on the leader, ${OR_REVERT}`
    }
  }
  if (proposalFailure !== undefined && idleMs >= FAILING_PROPOSALS_MS) {
    return {
      reason: `the membership change keeps failing: ${proposalFailure}`,
      remedy: `Check that the context's members are running and can reach each other, ${OR_REVERT}`
    }
  }
  if (idleMs < (lastCopyHolders.length > 0 ? NO_OLD_EVENTS_MS : NO_PROGRESS_MS)) return undefined
  return {
    reason: `the membership change is making no progress while waiting for ${waitsFor}`,
    remedy:
      lastCopyHolders.length > 0
        ? `Check that ${lastCopyHolders.map(({ node }) => node).join(' and ')} and the remaining members are running and have free disk space, ${OR_REVERT}`
        : `Resolve what the change is waiting for, ${OR_REVERT}`
  }
}
