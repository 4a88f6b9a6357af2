import { mutationsOf } from '../mutation.js'

export const TERMS = [
  ...mutationsOf('terms', [
    [
      'a commit position of a lower term is not heard',
      'maybeCommitByVote(raft, message);',
      '',
      'vote-commit'
    ],
    [
      'votes are heard inside the lease',
      'isVoteRequest(type) && !message.force && isInLease(raft)',
      'false',
      'stickiness'
    ],
    ['a forced vote waits for the lease', '!message.force && isInLease(raft)', 'isInLease(raft)', 'transfer'],
    ['the lease never ends', 'electionElapsed < options.electionTicks', 'true', 'stickiness'],
    [
      'there is a lease without a known leader',
      'options.checkQuorum && leader !== NONE',
      'options.checkQuorum',
      'stickiness'
    ],
    ['there is a lease without check-quorum', 'return options.checkQuorum && ', 'return ', 'stickiness'],
    [
      'a pre-vote changes the term',
      'type === MessageType.preVote || (type === MessageType.preVoteResponse && !message.reject)',
      'type === MessageType.preVoteResponse && !message.reject',
      'elections-votes'
    ],
    [
      'consent to a pre-vote changes the term',
      'type === MessageType.preVote || (type === MessageType.preVoteResponse && !message.reject)',
      'type === MessageType.preVote',
      'elections-network'
    ],
    [
      'the denial of a pre-vote does not change the term',
      '(type === MessageType.preVoteResponse && !message.reject)',
      'type === MessageType.preVoteResponse',
      'elections-network'
    ],
    [
      'any sender of a higher term is taken for the leader',
      'isFromLeader ? from : NONE',
      'from',
      'elections-roles'
    ],
    [
      'a leader of a lower term is not answered',
      '(checkQuorum || preVote) && (',
      'false && (',
      'check-quorum'
    ],
    [
      'a pre-vote of a lower term is not answered',
      'else if (type === MessageType.preVote) {',
      'else if (false) {',
      'elections-network'
    ],
    ['the denial of an old pre-vote does not say so', 'rejection.reject = true;', '', 'elections-network'],
    [
      'a write of an earlier term counts',
      'if (message.index !== 0) {',
      'raft.log.stableTo(message.index, message.logTerm); if (message.index !== 0) {',
      'storage-async'
    ]
  ]),
  ...mutationsOf('ticks', [
    [
      'the timeout is always the shortest',
      'Math.floor(random() * (electionTicksMax - electionTicks + 1))',
      '0',
      'elections-timers'
    ],
    [
      'the longest timeout is never drawn',
      'electionTicksMax - electionTicks + 1)',
      'electionTicksMax - electionTicks)',
      'elections-timers'
    ],
    ['a transfer is never given up', 'raft.electionElapsed >= options.electionTicks', 'false', 'transfer'],
    [
      'the quorum is never checked',
      'raft.quorumElapsed >= options.checkQuorumTicks',
      'false',
      'check-quorum'
    ],
    ['check-quorum can not be switched off', 'if (options.checkQuorum)', 'if (true)', 'check-quorum'],
    ['heartbeats are never due', 'raft.heartbeatElapsed < options.heartbeatTicks', 'true', 'flow-control']
  ]),
  ...mutationsOf('storage-responses', [
    [
      'applied bytes stay uncommitted',
      'Math.max(0, raft.uncommittedBytes - payloadSize(entries))',
      'raft.uncommittedBytes',
      'flow-control'
    ],
    [
      'an installed snapshot does not count as applied',
      'raft.log.stableSnapshotTo(index);\n    raft.appliedTo(index, 0);',
      'raft.log.stableSnapshotTo(index);',
      'snapshots'
    ]
  ]),
  ...mutationsOf('restore', [
    [
      'a restart forgets what the state contains',
      'Math.max(hard.commit, applied)',
      'hard.commit',
      'storage-async'
    ],
    ['a restart forgets the vote', 'raft.vote = hard.vote;', '', 'elections-roles'],
    ['a restart forgets the term', 'raft.term = hard.term;', '', 'elections-roles']
  ]),
  ...mutationsOf('raft', [
    [
      'messages of lower terms are handled',
      'else if (message.term !== 0 && message.term < this.term) {',
      'else if (false) {',
      'elections-roles'
    ],
    [
      'the timeout is drawn once',
      'this.quorumElapsed = 0;\n        this.randomizedElectionTimeout = randomElectionTimeout(this.options);',
      'this.quorumElapsed = 0;',
      'elections-timers'
    ],
    [
      'a pre-candidate keeps its timeout',
      'this.role = Role.preCandidate;\n        this.randomizedElectionTimeout = randomElectionTimeout(this.options);',
      'this.role = Role.preCandidate;',
      'elections-timers'
    ],
    [
      'a pre-candidate keeps its leader',
      'this.leader = NONE;\n        this.role = Role.preCandidate;',
      'this.role = Role.preCandidate;',
      'check-quorum'
    ],
    [
      'a pre-candidate takes its vote back',
      'this.role = Role.preCandidate;',
      'this.role = Role.preCandidate;\n        this.vote = NONE;',
      'regressions'
    ],
    [
      'a transfer goes on after the step-down',
      'this.abortTransfer();\n        this.tracker.resetVotes();',
      'this.tracker.resetVotes();',
      'transfer'
    ],
    [
      'the votes of an earlier campaign count',
      'this.abortTransfer();\n        this.tracker.resetVotes();',
      'this.abortTransfer();',
      'elections-votes'
    ],
    [
      'the pre-votes of an earlier campaign count',
      "'invalid transition [leader -> pre-candidate]');\n        this.tracker.resetVotes();",
      "'invalid transition [leader -> pre-candidate]');",
      'elections-network'
    ],
    [
      'a vote binds in later terms',
      'this.term = term;\n            this.vote = NONE;',
      'this.term = term;',
      'elections-votes'
    ],
    [
      'progress is kept over terms',
      'this.tracker.resetProgress(this.log.lastIndex, this.id);',
      '',
      'check-quorum'
    ],
    ['waiting reads are kept over terms', 'this.reads = new ReadQueue();', '', 'reads'],
    ['early reads are kept over terms', 'this.postponedReads = [];', '', 'reads'],
    [
      'a new leader does not wait for the changes in its log',
      'this.pendingConfIndex = this.log.lastIndex;',
      '',
      'membership'
    ],
    [
      'uncommitted bytes of an earlier term count',
      'this.pendingConfIndex = 0;\n        this.uncommittedBytes = 0;',
      'this.pendingConfIndex = 0;',
      'scenarios'
    ],
    [
      'a new leader adds no entry',
      "invariant(this.appendEntries([empty]), 'empty entry was dropped');",
      '',
      'replication-leader'
    ],
    [
      'the own acknowledgement counts before it is on disk',
      'this.send(own);',
      'this.tracker.progress.get(this.id).maybeUpdate(index);',
      'progress'
    ],
    [
      'uncommitted bytes are not limited',
      'if (this.uncommittedBytes > 0 && bytes > 0 && isOver)',
      'if (false)',
      'flow-control'
    ],
    [
      'a large proposal is never taken',
      'if (this.uncommittedBytes > 0 && bytes > 0 && isOver)',
      'if (bytes > 0 && isOver)',
      'flow-control'
    ],
    [
      'empty entries are refused at the limit',
      'if (this.uncommittedBytes > 0 && bytes > 0 && isOver)',
      'if (this.uncommittedBytes > 0 && isOver)',
      'flow-control'
    ],
    [
      'a node that waits for a snapshot campaigns',
      ' && !this.log.hasPendingSnapshot',
      '',
      'elections-eligibility'
    ],
    [
      'a learner campaigns',
      'own !== undefined && !own.isLearner',
      'own !== undefined',
      'elections-eligibility'
    ],
    [
      'answers to others leave before the disk has what they promise',
      'isAfterAppend(type) || (',
      '(isAfterAppend(type) && message.to === this.id) || (',
      'elections-votes'
    ],
    [
      'votes are asked for before the own one is on disk',
      'type === MessageType.vote && this.options.votesAfterAppend',
      'false',
      'elections-votes'
    ],
    [
      'a forwarded read carries the term',
      'type !== MessageType.propose && type !== MessageType.readIndex',
      'type !== MessageType.propose',
      'reads'
    ],
    [
      'a forwarded proposal carries the term',
      'type !== MessageType.propose && type !== MessageType.readIndex',
      'type !== MessageType.readIndex',
      'replication-follower'
    ],
    ['a candidate does not vote for itself', 'this.vote = this.id;', '', 'elections-roles']
  ]),
  ...mutationsOf('quorum', [
    ['half is a majority', 'Math.floor(voters / 2) + 1', 'Math.ceil(voters / 2)', 'elections-roles'],
    [
      'an election is lost while it still can be won',
      'granted + missing >= needed',
      'granted + missing > needed',
      'elections-roles'
    ],
    [
      'an unknown member counts as one that has everything',
      'acknowledged(id) ?? 0',
      'acknowledged(id) ?? Number.MAX_SAFE_INTEGER',
      'quorum-properties'
    ],
    [
      'a joint commit needs only the new half',
      'majorityCommittedIndex(outgoing, acknowledged)',
      'Number.MAX_SAFE_INTEGER',
      'membership-safety'
    ],
    [
      'a joint commit needs only the old half',
      'majorityCommittedIndex(incoming, acknowledged)',
      '(outgoing.size > 0 ? Number.MAX_SAFE_INTEGER : majorityCommittedIndex(incoming, acknowledged))',
      'membership-safety'
    ],
    [
      'a joint commit needs either half',
      'Math.min(majorityCommittedIndex(incoming, acknowledged), majorityCommittedIndex(outgoing, acknowledged))',
      '(outgoing.size > 0 ? Math.max(majorityCommittedIndex(incoming, acknowledged), majorityCommittedIndex(outgoing, acknowledged)) : majorityCommittedIndex(incoming, acknowledged))',
      'membership-safety'
    ],
    [
      'a joint election needs only the new half',
      'majorityVoteResult(outgoing, votes)',
      'first',
      'membership-safety'
    ],
    [
      'a joint election is lost only by both halves',
      'first === VoteResult.lost || second === VoteResult.lost',
      'first === VoteResult.lost && second === VoteResult.lost',
      'elections-roles'
    ]
  ]),
  ...mutationsOf('tracker', [
    ['the last answer of a voter counts', '!this.#votes.has(id)', 'true', 'elections-roles'],
    ['votes are never cleared', 'this.#votes.clear();', '', 'elections-votes'],
    [
      'a joint configuration with one new voter is a single voter',
      'this.config.voters.size === 1 && !this.config.isJoint',
      'this.config.voters.size === 1',
      'reads'
    ]
  ])
]
