import { majorityCommittedIndex, majorityVoteResult, VoteResult } from './majority.js'
import type { Index, MemberId } from './types.js'

/** Returns the highest index that both majorities of a joint configuration have acknowledged (Raft §6). */
export function jointCommittedIndex(
  incoming: ReadonlySet<MemberId>,
  outgoing: ReadonlySet<MemberId>,
  acknowledged: (id: MemberId) => Index | undefined
): Index {
  return Math.min(
    majorityCommittedIndex(incoming, acknowledged),
    majorityCommittedIndex(outgoing, acknowledged)
  )
}

/** Tallies a vote in a joint configuration. It is won only with both majorities, and lost as soon as either is lost (Raft §6). */
export function jointVoteResult(
  incoming: ReadonlySet<MemberId>,
  outgoing: ReadonlySet<MemberId>,
  votes: (id: MemberId) => boolean | undefined
): VoteResult {
  const first = majorityVoteResult(incoming, votes)
  const second = majorityVoteResult(outgoing, votes)
  if (first === second) return first
  return first === VoteResult.lost || second === VoteResult.lost ? VoteResult.lost : VoteResult.pending
}
