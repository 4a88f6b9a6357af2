import { REJOIN_ADVICE, StorageFullError } from '../../storage/index.js'
import { type ErrorCode, ServerError } from '../../wire/index.js'
import type { Fork, LogHead } from '../ports.js'

/** Why a replica has stopped at a fork, and what to do. */
export function describeFork({ kind, head, peer, peerHead }: Fork): string {
  const at = ({ index, term }: LogHead) => `entry ${index} (term ${term})`
  return kind === 'rolledBack'
    ? `this node has lost entries that it had acknowledged: its log ends at ${at(head)}, and the leader ${peer} counts on ${at(peerHead)}. It was restored from an older copy, or its journal was lost or exchanged. ${REJOIN_ADVICE}`
    : `its history has forked. This node is at ${at(head)}, and the leader ${peer} is at ${at(peerHead)} of another history, because a node was restored from an older copy. This node may have the only copy of acknowledged events, and its files are unchanged: delete nothing, and see "A forked history" in docs/recovery.md`
}

/** A replication group does not run on this node, or has stopped. The message says why. */
export class GroupFailedError extends ServerError {
  constructor(message: string, cause?: unknown) {
    super('AXONIQ-9100', message, cause === undefined ? {} : { cause })
  }
}

/** The proposal was not accepted here: it is certainly not stored, and may be repeated at the leader. */
export class NotLeaderError extends ServerError {
  constructor(
    group: number,
    /** Name of the leader's node, when it is known. */
    readonly leader: string | undefined
  ) {
    super(
      leader === undefined ? 'AXONIQ-2100' : 'AXONIQ-1100',
      leader === undefined
        ? `replication group ${group} has no leader at the moment`
        : `replication group ${group} is led by ${leader}`
    )
  }
}

/** The entry is certainly not stored, and the proposal may be repeated. */
export class NotStoredError extends ServerError {
  constructor(group: number, reason: string) {
    super('AXONIQ-1100', `the entry was not stored in replication group ${group}: ${reason}`)
  }
}

/** The proposal is not stored: the client may repeat it at another node. */
export function beingStopped(group: number): NotStoredError {
  return new NotStoredError(group, 'this node is being stopped')
}

export function beingStarted(group: number): NotStoredError {
  return new NotStoredError(group, 'this node is being started')
}

/** The entry may or may not be stored, now or later. A client that repeats it must be able to detect a duplicate. */
export class OutcomeUnknownError extends ServerError {
  constructor(group: number, reason: string, cause?: unknown) {
    super(
      cause instanceof StorageFullError ? 'AXONIQ-9100' : 'AXONIQ-10003',
      `outcome unknown: the entry may or may not be stored in replication group ${group}: ${reason}`,
      cause === undefined ? {} : { cause }
    )
  }
}

/** The leader could not confirm in time that the read shows everything committed before it. The read may be repeated. */
export class RetryReadError extends ServerError {
  constructor(group: number, reason: string) {
    super('AXONIQ-1100', `the read of replication group ${group} was not confirmed, try again: ${reason}`)
  }
}

/** The group has stopped on this node. If it has other members, the caller may repeat the read there. */
export function readRefusal(group: number, failure: Error, isSoleVoter: boolean): Error {
  return isSoleVoter ? failure : new RetryReadError(group, failure.message)
}

/** A change of members or leader was refused, or has failed. */
export class MembershipError extends ServerError {
  constructor(code: ErrorCode, message: string) {
    super(code, message)
  }
}
