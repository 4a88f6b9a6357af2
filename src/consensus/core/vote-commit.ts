import type { Message } from './message.js'
import type { Raft } from './raft.js'
import { Role } from './types.js'

/**
 * Adds this node's commit index to a vote request or rejection. Without it, elections can deadlock: a demoted leader with a longer log
 * rejects every candidate. A candidate could win without that vote under the new configuration, but never learns that the configuration is
 * committed (etcd #10563, raft-rs #411).
 */
export function attachCommitInfo(raft: Raft, message: Message): void {
  if (!raft.options.commitInVotes) return
  message.voteCommit = raft.log.committed
  message.voteCommitTerm = raft.log.term(raft.log.committed) ?? 0
}

/**
 * Advances the commit index from a vote message, if this log has the same entry. By the Log Matching Property, all earlier entries then
 * match too (Raft §5.3). Messages with a stale term are used too, because a commit is valid in every term. After a failed campaign has
 * raised its term, a node may need a stale message to learn of the configuration in which it can win.
 */
export function maybeCommitByVote(raft: Raft, { voteCommit, voteCommitTerm }: Message): void {
  const { log } = raft
  if (raft.role === Role.leader || voteCommit <= log.committed || voteCommitTerm === 0) return
  if (!log.matches(voteCommit, voteCommitTerm)) return
  log.commitTo(voteCommit)
  const isCampaigning = raft.role === Role.candidate || raft.role === Role.preCandidate
  if (isCampaigning && log.hasUnappliedConfChange) raft.becomeFollower(raft.term, 0)
}
