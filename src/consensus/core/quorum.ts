import { type Index, type MemberId, UNLIMITED } from './types.js'

export const VoteResult = { pending: 0, lost: 1, won: 2 } as const
export type VoteResult = (typeof VoteResult)[keyof typeof VoteResult]

/**
 * Returns the highest index that a majority of the voters has acknowledged (Raft §5.3). A missing acknowledgement is treated as index 0.
 * Returns `UNLIMITED` if there are no voters, so that an empty `outgoing` set does not constrain a joint quorum.
 */
export function majorityCommittedIndex(
  voters: ReadonlySet<MemberId>,
  acknowledged: (id: MemberId) => Index | undefined
): Index {
  if (voters.size === 0) return UNLIMITED
  const indexes: Index[] = []
  for (const id of voters) indexes.push(acknowledged(id) ?? 0)
  if (indexes.length > 1) indexes.sort((a, b) => a - b)
  return indexes[indexes.length - majority(indexes.length)]!
}

/** Tallies the votes (Raft §5.2). The result is `lost` once a majority is out of reach. An empty voter set always yields `won`. */
export function majorityVoteResult(
  voters: ReadonlySet<MemberId>,
  votes: (id: MemberId) => boolean | undefined
): VoteResult {
  if (voters.size === 0) return VoteResult.won
  let granted = 0
  let missing = 0
  for (const id of voters) {
    const vote = votes(id)
    if (vote === undefined) missing++
    else if (vote) granted++
  }
  const needed = majority(voters.size)
  if (granted >= needed) return VoteResult.won
  return granted + missing >= needed ? VoteResult.pending : VoteResult.lost
}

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

/** Tallies the votes in a joint configuration (Raft §6). Winning requires a majority of both the old and the new voters. */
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

function majority(voters: number): number {
  return Math.floor(voters / 2) + 1
}
