import type { Member } from '../../consensus/index.js'
import type { FailingChange } from '../rpc/protocol.js'
import { type GroupFacts, hasCaughtUp } from './next-step.js'

/** What the leader sees of a change of members that is not in force yet. */
export interface ChangeFacts extends Omit<GroupFacts, 'sinceMs'> {
  /** What the change waits for, as a text for operators. */
  readonly waitsFor: string
  /** The members that must stay, because they may have the last copy of old events. */
  readonly needed: readonly Member[]
  /** Grows while other members fetch those events. */
  readonly oldEventsHeld: number
  /** Why the last proposal has failed; undefined if it has not. */
  readonly proposalFailure: string | undefined
}

/** The last progress of a change. */
export interface Progress {
  /** Differs whenever the change has advanced. */
  readonly mark: string
  /** Monotonic. */
  readonly atMs: number
}

export type Stall = Required<Pick<FailingChange, 'reason' | 'remedy'>>

const TRANSFER_FAILURES_TO_REPORT = 3
/** Proposals also fail during an election, and are repeated several times a second. */
const FAILING_PROPOSALS_MS = 10_000
const NO_PROGRESS_MS = 60_000
/** Old events show as progress only segment by segment. */
const NO_OLD_EVENTS_MS = 5 * 60_000
const TAKE_BACK = 'or take the change back'

export function progressAfter(before: Progress | undefined, facts: ChangeFacts, nowMs: number): Progress {
  const { membership, peers, oldEventsHeld } = facts
  // The members that keep up with new appends say nothing about the change.
  const behind = peers.filter(peer => !hasCaughtUp(peer, facts) && peer.isActive).map(({ match }) => match)
  const mark = JSON.stringify([membership.members, membership.conf.outgoing, behind, oldEventsHeld])
  // A transfer that does not advance ends by itself and counts as a failure. One that has not begun waits for those of other contexts.
  const isCatchingUp = peers.some(({ isActive, state }) => isActive && state !== 'replicate')
  return before?.mark === mark && !isCatchingUp ? before : { mark, atMs: nowMs }
}

/** Why the change is stuck, and what to do; undefined while it advances. `idleMs`: the time since its last progress. */
export function stallOf(facts: ChangeFacts, idleMs: number): Stall | undefined {
  const { peers, needed, proposalFailure, waitsFor } = facts
  for (const { node, state, transferFailures } of peers) {
    if (state === 'replicate' || (transferFailures?.count ?? 0) < TRANSFER_FAILURES_TO_REPORT) continue
    return {
      reason: `the state transfer to ${node} keeps failing: ${transferFailures!.message}`,
      remedy: `Remove the cause, on ${node} or on the leader, ${TAKE_BACK}`
    }
  }
  if (proposalFailure !== undefined && idleMs >= FAILING_PROPOSALS_MS) {
    return {
      reason: `the change of its members keeps failing: ${proposalFailure}`,
      remedy: `Check that the members of the context run and reach each other, ${TAKE_BACK}`
    }
  }
  if (idleMs < (needed.length > 0 ? NO_OLD_EVENTS_MS : NO_PROGRESS_MS)) return undefined
  return {
    reason: `the change of its members makes no progress, and waits for ${waitsFor}`,
    remedy:
      needed.length > 0
        ? `Check that ${needed.map(({ node }) => node).join(' and ')} and the members that stay are running, and that those have free space, ${TAKE_BACK}`
        : `Provide what it waits for, ${TAKE_BACK}`
  }
}
