import { mutationsOf } from '../mutation.js'

export const TERMS = [
  ...mutationsOf('terms', [
    [
      'the commit index in a stale message is ignored',
      'maybeCommitByVote(raft, message);',
      '',
      'elections-votes'
    ],
    [
      'vote requests are handled during the lease',
      'isVoteRequest(type) && !message.force && isInLease(raft)',
      'false',
      'elections-eligibility'
    ],
    [
      'a forced vote request is blocked by the lease',
      '!message.force && isInLease(raft)',
      'isInLease(raft)',
      'transfer'
    ],
    ['the lease never expires', 'electionElapsed < options.electionTicks', 'true', 'elections-eligibility'],
    [
      'the lease applies without a known leader',
      'options.checkQuorum && leader !== NONE',
      'options.checkQuorum',
      'elections-eligibility'
    ],
    [
      'the lease applies without CheckQuorum',
      'return options.checkQuorum && ',
      'return ',
      'elections-eligibility'
    ],
    [
      'a pre-vote request changes the term',
      'type === MessageType.preVote || (type === MessageType.preVoteResponse && !message.reject)',
      'type === MessageType.preVoteResponse && !message.reject',
      'elections-votes'
    ],
    [
      'a granted pre-vote changes the term',
      'type === MessageType.preVote || (type === MessageType.preVoteResponse && !message.reject)',
      'type === MessageType.preVote',
      'elections-network'
    ],
    [
      'a rejected pre-vote does not change the term',
      '(type === MessageType.preVoteResponse && !message.reject)',
      'type === MessageType.preVoteResponse',
      'elections-network'
    ],
    [
      'any sender with a higher term is treated as the leader',
      'isFromLeader ? from : NONE',
      'from',
      'elections-roles'
    ],
    ['a stale leader gets no response', '(checkQuorum || preVote) && (', 'false && (', 'check-quorum'],
    [
      'a stale pre-vote gets no response',
      'else if (type === MessageType.preVote) {',
      'else if (false) {',
      'elections-network'
    ],
    [
      'the response to a stale pre-vote is not marked as a rejection',
      'rejection.reject = true;',
      '',
      'elections-network'
    ],
    [
      'a write from an earlier term makes entries stable',
      'if (message.index !== 0) {',
      'raft.log.stableTo(message.index, message.logTerm); if (message.index !== 0) {',
      'storage-async'
    ]
  ]),
  ...mutationsOf('ticks', [
    [
      'the election timeout is always the minimum',
      'Math.floor(random() * (electionTicksMax - electionTicks + 1))',
      '0',
      'elections-timers'
    ],
    [
      'the maximum election timeout is never chosen',
      'electionTicksMax - electionTicks + 1)',
      'electionTicksMax - electionTicks)',
      'elections-timers'
    ],
    ['a transfer never times out', 'raft.electionElapsed >= options.electionTicks', 'false', 'transfer'],
    [
      'the quorum is never checked',
      'raft.quorumElapsed >= options.checkQuorumTicks',
      'false',
      'check-quorum'
    ],
    ['CheckQuorum cannot be disabled', 'if (options.checkQuorum)', 'if (true)', 'check-quorum'],
    ['heartbeats are never sent', 'raft.heartbeatElapsed < options.heartbeatTicks', 'true', 'flow-control']
  ]),
  ...mutationsOf('storage-responses', [
    [
      'applied entries still count as uncommitted bytes',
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
      'a restart does not raise the commit index to the applied index',
      'Math.max(hard.commit, applied)',
      'hard.commit',
      'storage-async'
    ],
    ['a restart forgets the vote', 'raft.vote = hard.vote;', '', 'elections-roles'],
    ['a restart forgets the term', 'raft.term = hard.term;', '', 'elections-roles']
  ]),
  ...mutationsOf('raft', [
    [
      'messages with a stale term are handled',
      'else if (message.term !== 0 && message.term < this.term) {',
      'else if (false) {',
      'elections-roles'
    ],
    [
      'the election timeout is randomized only once',
      'this.quorumElapsed = 0;\n        this.randomizedElectionTimeout = randomElectionTimeout(this.options);',
      'this.quorumElapsed = 0;',
      'elections-timers'
    ],
    [
      'a pre-candidate keeps its election timeout',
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
      'a pre-candidate clears its vote',
      'this.role = Role.preCandidate;',
      'this.role = Role.preCandidate;\n        this.vote = NONE;',
      'regressions'
    ],
    [
      'a transfer continues after the leader steps down',
      'this.abortTransfer();\n        this.tracker.resetVotes();',
      'this.tracker.resetVotes();',
      'transfer'
    ],
    [
      'votes from an earlier campaign count',
      'this.abortTransfer();\n        this.tracker.resetVotes();',
      'this.abortTransfer();',
      'elections-votes'
    ],
    [
      'pre-votes from an earlier campaign count',
      "'invalid transition [leader -> pre-candidate]');\n        this.tracker.resetVotes();",
      "'invalid transition [leader -> pre-candidate]');",
      'elections-network'
    ],
    [
      'a vote carries over to later terms',
      'this.term = term;\n            this.vote = NONE;',
      'this.term = term;',
      'elections-votes'
    ],
    [
      'progress carries over to later terms',
      'this.tracker.resetProgress(this.log.lastIndex, this.id);',
      '',
      'check-quorum'
    ],
    ['pending reads carry over to later terms', 'this.reads = new ReadQueue();', '', 'reads'],
    ['postponed reads carry over to later terms', 'this.postponedReads = [];', '', 'reads'],
    [
      'a new leader does not wait for the configuration changes in its log',
      'this.pendingConfIndex = this.log.lastIndex;',
      '',
      'membership'
    ],
    [
      'uncommitted bytes from an earlier term still count',
      'this.pendingConfIndex = 0;\n        this.uncommittedBytes = 0;',
      'this.pendingConfIndex = 0;',
      'scenarios'
    ],
    [
      'a new leader appends no empty entry',
      "invariant(this.appendEntries([empty]), 'empty entry was dropped');",
      '',
      'replication-leader'
    ],
    [
      "the leader's own acknowledgement counts before it is durable",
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
      'an oversized proposal is never accepted',
      'if (this.uncommittedBytes > 0 && bytes > 0 && isOver)',
      'if (bytes > 0 && isOver)',
      'flow-control'
    ],
    [
      'empty entries are dropped at the limit',
      'if (this.uncommittedBytes > 0 && bytes > 0 && isOver)',
      'if (this.uncommittedBytes > 0 && isOver)',
      'flow-control'
    ],
    [
      'a node with a pending snapshot campaigns',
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
      'responses to peers are sent before the write is durable',
      'requiresDurableState(type) || (',
      '(requiresDurableState(type) && message.to === this.id) || (',
      'elections-votes'
    ],
    [
      "votes are requested before the candidate's own vote is durable",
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
    [
      'half of the voters count as a majority',
      'Math.floor(voters / 2) + 1',
      'Math.ceil(voters / 2)',
      'elections-roles'
    ],
    [
      'an election is declared lost while it can still be won',
      'granted + missing >= needed',
      'granted + missing > needed',
      'elections-roles'
    ],
    [
      'a voter without an acknowledgement counts as having every entry',
      'acknowledged(id) ?? 0',
      'acknowledged(id) ?? Number.MAX_SAFE_INTEGER',
      'quorum-properties.slow'
    ],
    [
      'a joint commit needs only the incoming majority',
      'majorityCommittedIndex(outgoing, acknowledged)',
      'Number.MAX_SAFE_INTEGER',
      'membership-safety'
    ],
    [
      'a joint commit needs only the outgoing majority',
      'majorityCommittedIndex(incoming, acknowledged)',
      '(outgoing.size > 0 ? Number.MAX_SAFE_INTEGER : majorityCommittedIndex(incoming, acknowledged))',
      'membership-safety'
    ],
    [
      'a joint commit needs either majority',
      'Math.min(majorityCommittedIndex(incoming, acknowledged), majorityCommittedIndex(outgoing, acknowledged))',
      '(outgoing.size > 0 ? Math.max(majorityCommittedIndex(incoming, acknowledged), majorityCommittedIndex(outgoing, acknowledged)) : majorityCommittedIndex(incoming, acknowledged))',
      'membership-safety'
    ],
    [
      'a joint election needs only the incoming majority',
      'majorityVoteResult(outgoing, votes)',
      'first',
      'membership-safety'
    ],
    [
      'a joint election is lost only if both majorities are lost',
      'first === VoteResult.lost || second === VoteResult.lost',
      'first === VoteResult.lost && second === VoteResult.lost',
      'elections-roles'
    ]
  ]),
  ...mutationsOf('tracker', [
    [
      "a voter's last response counts instead of its first",
      '!this.#votes.has(id)',
      'true',
      'elections-roles'
    ],
    ['votes are never cleared', 'this.#votes.clear();', '', 'elections-votes'],
    [
      'a joint configuration with one incoming voter counts as a sole voter',
      'this.config.voters.size === 1 && !this.config.isJoint',
      'this.config.voters.size === 1',
      'reads'
    ]
  ])
]
