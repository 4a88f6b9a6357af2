import { majorityCommitted, majorityVote, VoteResult } from './majority.js'
import type { Index, MemberId } from './types.js'

/** Returns the highest index that both majorities of a joint configuration have acknowledged (Raft §6). */
export function jointCommitted(
  incoming: ReadonlySet<MemberId>,
  outgoing: ReadonlySet<MemberId>,
  acknowledged: (id: MemberId) => Index | undefined
): Index {
  return Math.min(majorityCommitted(incoming, acknowledged), majorityCommitted(outgoing, acknowledged))
}

/** Tallies a vote in a joint configuration. It is won only with both majorities, and lost as soon as either is lost (Raft §6). */
export function jointVote(
  incoming: ReadonlySet<MemberId>,
  outgoing: ReadonlySet<MemberId>,
  votes: (id: MemberId) => boolean | undefined
): VoteResult {
  const first = majorityVote(incoming, votes)
  const second = majorityVote(outgoing, votes)
  if (first === second) return first
  return first === VoteResult.lost || second === VoteResult.lost ? VoteResult.lost : VoteResult.pending
}
