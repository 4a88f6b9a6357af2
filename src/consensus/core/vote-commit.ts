import type { Message } from './message.js'
import type { Raft } from './raft.js'
import { Role } from './types.js'

/**
 * Adds this node's commit index to a vote request or rejection, to prevent an election deadlock (etcd #10563, raft-rs #411). A demoted
 * leader with a longer log rejects every candidate. Under the new configuration a candidate does not need that vote, but it must first
 * learn that the configuration is committed.
 */
export function attachCommitInfo(raft: Raft, message: Message): void {
  if (!raft.options.commitInVotes) return
  message.voteCommit = raft.log.committed
  message.voteCommitTerm = raft.log.term(raft.log.committed) ?? 0
}

/**
 * Adopts the commit index in a vote message, if this log contains the committed entry. By the Log Matching Property, all earlier entries
 * then match too (Raft §5.3). Messages with a stale term also count, because a commit is valid in every term. This matters to a node whose
 * failed campaigns have raised its term: it may have no other way to learn of the configuration in which it can win.
 */
export function maybeCommitByVote(
  raft: Raft,
  { voteCommit, voteCommitTerm }: Pick<Message, 'voteCommit' | 'voteCommitTerm'>
): void {
  const { log } = raft
  if (raft.role === Role.leader || voteCommit <= log.committed || voteCommitTerm === 0) return
  if (!log.matches(voteCommit, voteCommitTerm)) return
  log.commitTo(voteCommit)
  const isCampaigning = raft.role === Role.candidate || raft.role === Role.preCandidate
  if (isCampaigning && log.hasUnappliedConfChange) raft.becomeFollower(raft.term, 0)
}
