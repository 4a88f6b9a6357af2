import { mutationsOf } from '../mutation.js'

export const ELECTIONS = [
  ...mutationsOf('election', [
    [
      'a vote is granted although a leader is known in this term',
      '(raft.vote === NONE && raft.leader === NONE)',
      'raft.vote === NONE',
      'elections-votes'
    ],
    [
      'a vote is granted although another one was given',
      'raft.vote === from ||',
      'true ||',
      'elections-roles'
    ],
    [
      'the pre-vote of a later term is bound by the vote of this one',
      '(isPreVote && term > raft.term)',
      'false',
      'elections-votes'
    ],
    [
      'a vote is granted to a log that is behind',
      'canVote && raft.log.isUpToDate(index, logTerm)',
      'canVote',
      'elections-votes'
    ],
    ['a pre-vote is recorded like a vote', 'if (!isPreVote) {', 'if (true) {', 'elections-votes'],
    ['a granted vote does not put the own election off', 'raft.electionElapsed = 0;', '', 'elections-timers'],
    ['a granted vote is not recorded', 'raft.vote = from;', '', 'elections-roles'],
    [
      'consent to a pre-vote speaks of the own term',
      'response.term = term;',
      'response.term = raft.term;',
      'elections-votes'
    ],
    [
      'a denial speaks of the asked term',
      'response.term = raft.term;',
      'response.term = term;',
      'elections-votes'
    ],
    [
      'a committed change that is not applied does not keep from campaigning',
      'if (raft.log.hasUnappliedConfChange) {',
      'if (false) {',
      'elections-eligibility'
    ],
    [
      'a node that is no voter campaigns',
      'if (!raft.isPromotable) {',
      'if (false) {',
      'elections-eligibility'
    ],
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
      'a pre-vote asks at the own term',
      'isPreElection ? raft.term + 1 : raft.term',
      'raft.term',
      'elections-network'
    ],
    [
      'the own vote counts before it is on disk',
      'vote.term = term;\n    raft.send(vote);',
      'raft.tracker.recordVote(raft.id, true);',
      'elections-votes'
    ],
    ['a lost election is not given up', 'if (result === VoteResult.lost)', 'if (false)', 'elections-roles'],
    [
      'a pre-candidate leads without an election',
      'if (raft.role === Role.preCandidate) {',
      'if (false) {',
      'elections-network'
    ],
    [
      'a denial counts as consent',
      'raft.tracker.recordVote(from, !reject)',
      'raft.tracker.recordVote(from, true)',
      'elections-roles'
    ],
    [
      'only the votes of others are asked for',
      'if (id === raft.id)\n            voteForSelf(raft, isPreElection, term);',
      'if (id === raft.id)\n            continue;',
      'elections-roles'
    ],
    [
      'a candidate that learned of a change by a denial campaigns on',
      'if (raft.role !== Role.candidate && raft.role !== Role.preCandidate)\n            return;',
      '',
      'scenarios'
    ]
  ]),
  ...mutationsOf('vote-commit', [
    ['votes carry no commit position', 'if (!raft.options.commitInVotes)', 'if (true)', 'membership-safety'],
    [
      'a commit position is believed without the entry',
      '!log.matches(voteCommit, voteCommitTerm)',
      'false',
      'vote-commit'
    ],
    [
      'a candidate that learns of a change goes on',
      'isCampaigning && log.hasUnappliedConfChange',
      'false',
      'vote-commit'
    ]
  ]),
  ...mutationsOf('role/candidate', [
    [
      'answers to a pre-vote count for the vote',
      'case awaited:',
      'case MessageType.preVoteResponse:\n        case MessageType.voteResponse:',
      'elections-votes'
    ],
    [
      'a candidate does not follow the append of its term',
      'case MessageType.append:\n            raft.becomeFollower(message.term, message.from);',
      'case MessageType.append:',
      'elections-roles'
    ],
    [
      'a candidate does not follow the heartbeat of its term',
      'case MessageType.heartbeat:\n            raft.becomeFollower(message.term, message.from);',
      'case MessageType.heartbeat:',
      'elections-roles'
    ],
    [
      'a candidate takes proposals without a word',
      "return 'dropped';\n        case MessageType.append:",
      'return undefined;\n        case MessageType.append:',
      'replication-follower'
    ]
  ]),
  ...mutationsOf('role/follower', [
    ['the leader is not remembered', 'raft.leader = from;', '', 'check-quorum'],
    ['the leader does not put the election off', 'raft.electionElapsed = 0;', '', 'elections-timers'],
    [
      'the call to campaign starts a pre-election',
      "hup(raft, 'transfer')",
      "hup(raft, 'preElection')",
      'transfer'
    ],
    ['the call to campaign does not force', "hup(raft, 'transfer')", "hup(raft, 'election')", 'transfer'],
    [
      'proposals are forwarded although that is off',
      '!raft.options.proposalForwarding',
      'false',
      'replication-follower'
    ],
    [
      'a node that relies on the lease of its leader forgets it',
      'if (!raft.options.allowForgetLeader) {',
      'if (false) {',
      'reads-without-leases'
    ],
    ['the leader is not forgotten', 'raft.leader = NONE;', '', 'reads-without-leases'],
    [
      'an append below the commit index is checked again',
      'append.index < log.committed',
      'false',
      'replication-follower'
    ],
    [
      'a refusal does not say where the logs may agree',
      'response.hint = hint.index;',
      'response.hint = append.index;',
      'replication-network'
    ],
    [
      'a refusal does not say the term of its hint',
      'response.logTerm = hint.term;',
      '',
      'replication-network'
    ],
    ['a refused append is acknowledged', 'response.reject = true;', '', 'replication-follower'],
    ['the commit index of a heartbeat is not taken', 'raft.log.commitTo(commit);', '', 'replication-network'],
    [
      'the number of the read round is not returned',
      'response.readSequence = readSequence;',
      '',
      'reads-confirmation'
    ],
    [
      'a refused snapshot is acknowledged up to the last index',
      'isRestored ? raft.log.lastIndex : raft.log.committed',
      'raft.log.lastIndex',
      'snapshots'
    ]
  ])
]
