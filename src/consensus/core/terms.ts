import { describeLease, describeVote, messageName } from './describe.js'
import { isVoteRequest, Message, MessageType } from './message.js'
import type { Raft } from './raft.js'
import { markSnapshotApplied } from './storage-responses.js'
import { NONE } from './types.js'
import { attachCommitInfo, maybeCommitByVote } from './vote-commit.js'

/** Handles a message with a higher term, usually by becoming a follower (Raft §5.1). Returns false if the message must be ignored. */
export function handleHigherTerm(raft: Raft, message: Message): boolean {
  const { type, term, from } = message
  if (isVoteRequest(type) && !message.force && isInLease(raft)) {
    // Ignore candidates if the leader was in contact less than the minimum election timeout ago (dissertation §4.2.3).
    raft.trace.info(() => `${describeVote(raft, 'ignored', message)}: ${describeLease(raft)}`)
    return false
  }
  // Neither a pre-vote request nor a granted pre-vote changes the term. The candidate increments its term after winning the pre-vote.
  if (type === MessageType.preVote || (type === MessageType.preVoteResponse && !message.reject)) return true
  raft.trace.info(
    () =>
      `${raft.hex} [term: ${raft.term}] received a ${messageName(type)} message with higher term from ${from.toString(16)} [term: ${term}]`
  )
  const isFromLeader =
    type === MessageType.append || type === MessageType.heartbeat || type === MessageType.snapshot
  raft.becomeFollower(term, isFromLeader ? from : NONE)
  return true
}

/**
 * Handles a message with a stale term (Raft §5.1). Some message types get a response that carries the current term. Only information that
 * is valid in any term is used: the sender's commit index, or the fact that a snapshot was installed.
 */
export function handleLowerTerm(raft: Raft, message: Message): void {
  const { checkQuorum, preVote } = raft.options
  const { type, from } = message
  maybeCommitByVote(raft, message)
  if ((checkQuorum || preVote) && (type === MessageType.heartbeat || type === MessageType.append)) {
    // The response makes the stale leader step down. Without it, this node would be stuck in its higher term if it cannot win an election.
    raft.send(new Message(MessageType.appendResponse, from))
  } else if (type === MessageType.preVote) {
    raft.trace.info(() => describeVote(raft, 'rejected', message))
    const rejection = new Message(MessageType.preVoteResponse, from)
    rejection.term = raft.term
    rejection.reject = true
    attachCommitInfo(raft, rejection)
    raft.send(rejection)
  } else if (type === MessageType.storageAppendResponse) {
    // The write is from an earlier term, so its entries may have been overwritten since.
    if (message.index !== 0) {
      raft.trace.info(
        () =>
          `${raft.hex} [term: ${raft.term}] ignored entry appends from a MsgStorageAppendResp message with lower term [term: ${message.term}]`
      )
    }
    if (message.snapshot !== undefined) markSnapshotApplied(raft, message.snapshot)
  } else {
    raft.trace.info(
      () =>
        `${raft.hex} [term: ${raft.term}] ignored a ${messageName(type)} message with lower term from ${from.toString(16)} [term: ${message.term}]`
    )
  }
}

function isInLease({ options, leader, electionElapsed }: Raft): boolean {
  return options.checkQuorum && leader !== NONE && electionElapsed < options.electionTicks
}
