import { mutationsOf } from '../mutation.js'

export const ELECTIONS = [
  ...mutationsOf('election', [
    [
      'a vote is granted even though this term has a known leader',
      '(raft.vote === NONE && raft.leader === NONE)',
      'raft.vote === NONE',
      'elections-votes'
    ],
    ['a second vote is granted in the same term', 'raft.vote === from ||', 'true ||', 'elections-roles'],
    [
      'a vote in this term blocks a pre-vote for a later term',
      '(isPreVote && term > raft.term)',
      'false',
      'elections-votes'
    ],
    [
      'a vote is granted to a candidate with a stale log',
      'canVote && raft.log.isUpToDate(index, logTerm)',
      'canVote',
      'elections-votes'
    ],
    ['a pre-vote is recorded as a vote', 'if (!isPreVote) {', 'if (true) {', 'elections-votes'],
    [
      'granting a vote does not reset the election timer',
      'raft.electionElapsed = 0;',
      '',
      'elections-timers'
    ],
    ['a granted vote is not recorded', 'raft.vote = from;', '', 'elections-roles'],
    [
      "a granted pre-vote carries the voter's term",
      'response.term = term;',
      'response.term = raft.term;',
      'elections-votes'
    ],
    [
      "a vote rejection carries the candidate's term",
      'response.term = raft.term;',
      'response.term = term;',
      'elections-votes'
    ],
    [
      'a node campaigns with an unapplied configuration change',
      'if (raft.log.hasUnappliedConfChange) {',
      'if (false) {',
      'elections-eligibility'
    ],
    ['a non-voter campaigns', 'if (!raft.isPromotable) {', 'if (false) {', 'elections-eligibility'],
    ['a leader campaigns', 'if (raft.role === Role.leader) {', 'if (false) {', 'elections-eligibility'],
    [
      'a transfer does not force votes',
      "request.force = campaign === 'transfer';",
      'request.force = false;',
      'transfer'
    ],
    [
      'every campaign forces votes',
      "request.force = campaign === 'transfer';",
      'request.force = true;',
      'transfer'
    ],
    [
      'a pre-vote uses the current term',
      'isPreElection ? raft.term + 1 : raft.term',
      'raft.term',
      'elections-network'
    ],
    [
      "a candidate's own vote counts before it is durable",
      'vote.term = term;\n    raft.send(vote);',
      'raft.tracker.recordVote(raft.id, true);',
      'elections-votes'
    ],
    [
      'a candidate keeps campaigning after losing the election',
      'if (result === VoteResult.lost)',
      'if (false)',
      'elections-roles'
    ],
    [
      'a pre-candidate becomes leader without an election',
      'if (raft.role === Role.preCandidate) {',
      'if (false) {',
      'elections-network'
    ],
    [
      'a rejection counts as a vote',
      'raft.tracker.recordVote(from, !reject)',
      'raft.tracker.recordVote(from, true)',
      'elections-roles'
    ],
    [
      'a candidate does not send its own vote',
      'if (id === raft.id)\n            voteForSelf(raft, isPreElection, term);',
      'if (id === raft.id)\n            continue;',
      'elections-roles'
    ],
    [
      'a candidate keeps campaigning after a rejection reveals a configuration change',
      'if (raft.role !== Role.candidate && raft.role !== Role.preCandidate)\n            return;',
      '',
      'scenarios'
    ]
  ]),
  ...mutationsOf('vote-commit', [
    [
      'votes do not carry the commit index',
      'if (!raft.options.commitInVotes)',
      'if (true)',
      'membership-safety'
    ],
    [
      "a vote's commit index is trusted without a matching entry",
      '!log.matches(voteCommit, voteCommitTerm)',
      'false',
      'elections-votes'
    ],
    [
      'a candidate does not step back after learning of a configuration change',
      'isCampaigning && log.hasUnappliedConfChange',
      'false',
      'elections-votes'
    ]
  ]),
  ...mutationsOf('role/candidate', [
    [
      'pre-vote responses count as votes',
      'case awaited:',
      'case MessageType.preVoteResponse:\n        case MessageType.voteResponse:',
      'elections-votes'
    ],
    [
      'a candidate does not become a follower on an append from its term',
      'case MessageType.append:\n            raft.becomeFollower(message.term, message.from);',
      'case MessageType.append:',
      'elections-roles'
    ],
    [
      'a candidate does not become a follower on a heartbeat from its term',
      'case MessageType.heartbeat:\n            raft.becomeFollower(message.term, message.from);',
      'case MessageType.heartbeat:',
      'elections-roles'
    ],
    [
      'a candidate drops proposals silently',
      "return 'dropped';\n        case MessageType.append:",
      'return undefined;\n        case MessageType.append:',
      'replication-follower'
    ]
  ]),
  ...mutationsOf('role/follower', [
    ['the leader is not recorded', 'raft.leader = from;', '', 'check-quorum'],
    [
      'contact with the leader does not reset the election timer',
      'raft.electionElapsed = 0;',
      '',
      'elections-timers'
    ],
    ['MsgTimeoutNow starts a pre-vote', "hup(raft, 'transfer')", "hup(raft, 'preElection')", 'transfer'],
    [
      'MsgTimeoutNow starts an unforced election',
      "hup(raft, 'transfer')",
      "hup(raft, 'election')",
      'transfer'
    ],
    [
      'proposals are forwarded even if forwarding is disabled',
      '!raft.options.proposalForwarding',
      'false',
      'replication-follower'
    ],
    [
      'a node forgets its leader despite relying on the lease',
      'if (!raft.options.allowForgetLeader) {',
      'if (false) {',
      'reads'
    ],
    ['MsgForgetLeader has no effect', 'raft.leader = NONE;', '', 'reads'],
    [
      'an append below the commit index is checked against the log',
      'append.index < log.committed',
      'false',
      'replication-follower'
    ],
    [
      'an append rejection carries no hint',
      'response.hint = hint.index;',
      'response.hint = append.index;',
      'replication-network'
    ],
    [
      'an append rejection omits the term of its hint',
      'response.logTerm = hint.term;',
      '',
      'replication-network'
    ],
    ['a rejected append is acknowledged', 'response.reject = true;', '', 'replication-follower'],
    ['the commit index in a heartbeat is ignored', 'raft.log.commitTo(commit);', '', 'replication-network'],
    [
      'a heartbeat response does not echo the read round',
      'response.readSequence = readSequence;',
      '',
      'reads'
    ],
    [
      'an ignored snapshot is acknowledged up to the last index',
      'isRestored ? raft.log.lastIndex : raft.log.committed',
      'raft.log.lastIndex',
      'snapshots'
    ]
  ])
]
