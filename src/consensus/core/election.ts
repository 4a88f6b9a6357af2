import { describeVote, messageName } from './describe.js'
import { Message, MessageType } from './message.js'
import { VoteResult } from './quorum.js'
import type { Raft } from './raft.js'
import { broadcastAppend } from './replication.js'
import { type MemberId, NONE, Role } from './types.js'
import { attachCommitInfo, maybeCommitByVote } from './vote-commit.js'

/** The type of a campaign. The leader itself requests a `transfer` campaign, so there is no pre-vote and voters ignore its lease. */
export type CampaignType = 'preElection' | 'election' | 'transfer'

/** Starts a campaign if this node is eligible. Called after an election timeout, or when the leader transfers leadership to this node. */
export function hup(raft: Raft, campaign: CampaignType): void {
  if (raft.role === Role.leader) {
    raft.trace.debug(() => `${raft.hex} ignoring MsgHup because already leader`)
    return
  }
  if (!raft.isPromotable) {
    raft.trace.warn(() => `${raft.hex} is unpromotable and can not campaign`)
    return
  }
  if (raft.log.hasUnappliedConfChange) {
    raft.trace.warn(
      () =>
        `${raft.hex} cannot campaign at term ${raft.term} since there are still pending configuration changes to apply`
    )
    return
  }
  raft.trace.info(() => `${raft.hex} is starting a new election at term ${raft.term}`)
  startCampaign(raft, campaign)
}

/** Requests votes from all voters (Raft §5.2). A pre-vote (dissertation §9.6) uses the next term without incrementing this node's term. */
export function startCampaign(raft: Raft, campaign: CampaignType): void {
  const isPreElection = campaign === 'preElection'
  if (isPreElection) raft.becomePreCandidate()
  else raft.becomeCandidate()
  const term = isPreElection ? raft.term + 1 : raft.term
  for (const id of raft.tracker.voterIds) {
    if (id === raft.id) voteForSelf(raft, isPreElection, term)
    else requestVote(raft, id, { campaign, term })
  }
}

/** Votes for this node by sending it a message. The message is delivered, and the vote counted, only once the vote is durable. */
function voteForSelf(raft: Raft, isPreElection: boolean, term: number): void {
  const vote = new Message(isPreElection ? MessageType.preVoteResponse : MessageType.voteResponse, raft.id)
  vote.term = term
  raft.send(vote)
}

function requestVote(
  raft: Raft,
  to: MemberId,
  { campaign, term }: { campaign: CampaignType; term: number }
): void {
  const type = campaign === 'preElection' ? MessageType.preVote : MessageType.vote
  const { lastIndex, lastTerm } = raft.log
  raft.trace.info(
    () =>
      `${raft.hex} [logterm: ${lastTerm}, index: ${lastIndex}] sent ${messageName(type)} request to ${to.toString(16)} at term ${raft.term}`
  )
  const request = new Message(type, to)
  request.term = term
  request.index = lastIndex
  request.logTerm = lastTerm
  request.force = campaign === 'transfer'
  attachCommitInfo(raft, request)
  raft.send(request)
}

/**
 * Grants or rejects a vote or pre-vote (Raft figure 2, RequestVote). A learner votes too, because it may have been promoted to voter
 * without knowing it yet.
 */
export function handleVoteRequest(raft: Raft, request: Message): void {
  maybeCommitByVote(raft, request)
  const { type, from, term, index, logTerm } = request
  const isPreVote = type === MessageType.preVote
  const canVote =
    raft.vote === from || (raft.vote === NONE && raft.leader === NONE) || (isPreVote && term > raft.term)
  const response = new Message(isPreVote ? MessageType.preVoteResponse : MessageType.voteResponse, from)
  if (canVote && raft.log.isUpToDate(index, logTerm)) {
    raft.trace.info(() => describeVote(raft, 'cast', request))
    // A granted pre-vote carries the candidate's future term, not this node's term.
    response.term = term
    raft.send(response)
    if (!isPreVote) {
      raft.electionElapsed = 0
      raft.vote = from
    }
    return
  }
  raft.trace.info(() => describeVote(raft, 'rejected', request))
  response.term = raft.term
  response.reject = true
  attachCommitInfo(raft, response)
  raft.send(response)
}

/** Records a vote or a rejection, and ends the campaign once the result is known. */
export function handleVoteResponse(raft: Raft, response: Message): void {
  const { from, type, reject } = response
  if (reject) {
    maybeCommitByVote(raft, response)
    // A rejection can reveal that a configuration change is committed. This node has then become a follower, to apply the change first.
    if (raft.role !== Role.candidate && raft.role !== Role.preCandidate) return
  }
  const suffix = reject ? ' rejection' : ''
  raft.trace.info(
    () => `${raft.hex} received ${messageName(type)}${suffix} from ${from.toString(16)} at term ${raft.term}`
  )
  raft.tracker.recordVote(from, !reject)
  const { granted, rejected, result } = raft.tracker.tallyVotes()
  raft.trace.info(
    () => `${raft.hex} has received ${granted} ${messageName(type)} votes and ${rejected} vote rejections`
  )
  if (result === VoteResult.lost) raft.becomeFollower(raft.term, NONE)
  else if (result === VoteResult.won) winElection(raft)
}

function winElection(raft: Raft): void {
  if (raft.role === Role.preCandidate) {
    startCampaign(raft, 'election')
    return
  }
  raft.becomeLeader()
  broadcastAppend(raft)
}
