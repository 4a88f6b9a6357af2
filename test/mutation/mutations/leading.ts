import { mutationsOf } from '../mutation.js'

export const LEADING = [
  ...mutationsOf('role/leader', [
    [
      'proposals are accepted during a transfer',
      'if (raft.leadTransferee !== NONE) {',
      'if (false) {',
      'transfer'
    ],
    [
      'a peer that has responded once stays active forever',
      'progress.recentActive = false;',
      '',
      'check-quorum'
    ],
    ['a leader without a quorum does not step down', '!raft.tracker.quorumActive()', 'false', 'check-quorum'],
    [
      'an append response does not mark the peer as active',
      'progress.recentActive = true;\n    if (response.reject)',
      'if (response.reject)',
      'check-quorum'
    ],
    [
      'a heartbeat response does not mark the peer as active',
      'progress.recentActive = true;\n    progress.paused = false;',
      'progress.paused = false;',
      'check-quorum'
    ],
    ['a heartbeat response does not unpause the peer', 'progress.paused = false;', '', 'progress'],
    [
      'a heartbeat response does not recover lost appends',
      'progress.match < raft.log.lastIndex || progress.state === ProgressState.probe',
      'false',
      'replication-network'
    ],
    [
      'a removed leader accepts proposals',
      '!raft.tracker.progress.has(raft.id)',
      'false',
      'conf-change-limits'
    ],
    [
      'a second configuration change is accepted while one is pending',
      'raft.pendingConfIndex > raft.log.applied',
      'false',
      'membership'
    ],
    ['a joint configuration accepts another change', 'if (isJoint && !isLeave)', 'if (false)', 'membership'],
    ['leaving a non-joint configuration is accepted', 'if (!isJoint && isLeave)', 'if (false)', 'membership'],
    [
      'the index of a proposed configuration change is not recorded',
      'raft.pendingConfIndex = raft.log.lastIndex + position + 1;',
      '',
      'membership'
    ],
    [
      'a dropped configuration change stays pending',
      'raft.pendingConfIndex = pendingBefore;',
      '',
      'replication-leader'
    ],
    [
      'configuration changes are not validated',
      'failedCheck === undefined || !raft.options.validateConfChanges',
      'true',
      'membership'
    ],
    [
      'a proposal is not broadcast immediately',
      'broadcastAppend(raft);\n    return undefined;',
      'return undefined;',
      'replication-leader'
    ],
    [
      'a rejection while replicating does not switch to probing',
      'progress.becomeProbe();\n    sendAppend(raft, from);',
      'void 0;\n    sendAppend(raft, from);',
      'progress'
    ],
    [
      'the term of a hint is ignored',
      'logTerm > 0 ? raft.log.findConflictByTerm(hint, logTerm).index : hint',
      'hint',
      'replication-network'
    ],
    [
      'a rejection is not followed up until the next heartbeat',
      'progress.becomeProbe();\n    sendAppend(raft, from);',
      'progress.becomeProbe();',
      'progress'
    ],
    [
      'an acknowledgement at the match index does not end probing',
      '!isUpdated && !(progress.match === index && progress.state === ProgressState.probe)',
      '!isUpdated',
      'progress'
    ],
    [
      'a stale acknowledgement is processed',
      '!isUpdated && !(progress.match === index && progress.state === ProgressState.probe)',
      'false',
      'replication-leader'
    ],
    ['an acknowledgement does not free the window', 'progress.inflights.freeTo(index);', '', 'flow-control'],
    [
      'an acknowledgement does not end probing',
      'if (progress.state === ProgressState.probe)\n        progress.becomeReplicate();\n    else if',
      'if',
      'scenarios'
    ],
    [
      'an acknowledgement does not end the snapshot state',
      'progress.match + 1 >= raft.log.firstIndex',
      'false',
      'snapshots'
    ],
    [
      'the snapshot state ends while entries are still missing',
      'progress.match + 1 >= raft.log.firstIndex',
      'true',
      'replication-leader'
    ],
    [
      'a follower behind the commit index is not notified',
      'isPeer && !raft.options.deferCommitNotices && progress.canBumpCommit(raft.log.committed)',
      'false',
      'scenarios'
    ],
    [
      'a new commit index is not broadcast',
      'releasePostponedReads(raft);\n        maybeBroadcastCommit(raft, before);',
      'releasePostponedReads(raft);',
      'replication-leader'
    ],
    [
      'a deferred commit is sent to a peer that responds late',
      'isPeer && !raft.options.deferCommitNotices &&',
      'isPeer &&',
      'replication-leader'
    ],
    ['an acknowledgement triggers no further appends', 'sendAllAppends(raft, from);', '', 'flow-control'],
    [
      'a target that has caught up is not sent MsgTimeoutNow',
      'maybeSendTimeoutNow(raft, from, progress);',
      '',
      'transfer'
    ],
    ['a failed snapshot keeps its pending index', 'progress.pendingSnapshot = 0;', '', 'snapshots'],
    [
      'the leader does not wait for an acknowledgement after a snapshot',
      'progress.paused = true;',
      '',
      'snapshots'
    ],
    [
      'a snapshot status is handled in any state',
      'progress.state !== ProgressState.snapshot',
      'false',
      'snapshots'
    ],
    [
      'a failed snapshot is not followed by probing',
      'progress.becomeProbe();\n    const outcome',
      'const outcome',
      'snapshots'
    ],
    ['postponed reads are never released', 'releasePostponedReads(raft);', '', 'reads'],
    [
      'an unreachable peer stays in the replicate state',
      'progress.becomeProbe();\n    raft.trace.debug(',
      'void 0;\n    raft.trace.debug(',
      'progress'
    ],
    [
      "the leader updates its own progress instead of the sender's",
      'const progress = raft.tracker.progress.get(message.from);',
      'const progress = raft.tracker.progress.get(raft.id);',
      'replication-leader'
    ]
  ]),
  ...mutationsOf('role/transfer', [
    ['leadership is transferred to a learner', 'if (progress.isLearner) {', 'if (false) {', 'transfer'],
    [
      'leadership is transferred to an inactive node',
      'if (!progress.recentActive) {',
      'if (false) {',
      'transfer'
    ],
    [
      'MsgTimeoutNow is sent before the target has caught up',
      'if (progress.match === raft.log.lastIndex) {',
      'if (true) {',
      'transfer'
    ],
    [
      'MsgTimeoutNow is sent after any acknowledgement from the target',
      'from !== raft.leadTransferee || progress.match !== raft.log.lastIndex',
      'from !== raft.leadTransferee',
      'transfer'
    ],
    [
      'MsgTimeoutNow is sent to any peer that has caught up',
      'from !== raft.leadTransferee || progress.match !== raft.log.lastIndex',
      'raft.leadTransferee === NONE || progress.match !== raft.log.lastIndex',
      'transfer'
    ],
    ['the target is not sent its missing entries', 'sendAppend(raft, target);', '', 'transfer'],
    ['a transfer does not reset the timer', 'raft.electionElapsed = 0;', '', 'transfer'],
    [
      'repeating a transfer request extends the timeout',
      'if (previous === target) {',
      'if (false) {',
      'transfer'
    ],
    ['a leader transfers leadership to itself', 'if (target === raft.id) {', 'if (false) {', 'transfer'],
    [
      'a request to transfer to the leader itself does not abort a transfer',
      'raft.abortTransfer();',
      '',
      'transfer'
    ]
  ]),
  ...mutationsOf('reads', [
    [
      'a single response confirms a read',
      'raft.reads.take(confirmedSequence(raft))',
      'raft.reads.take(Number.MAX_SAFE_INTEGER)',
      'reads'
    ],
    [
      'a read does not wait for a commit in the current term',
      'if (!raft.hasCommittedInTerm)',
      'if (false)',
      'reads'
    ],
    [
      'pending reads are not limited',
      '>= raft.options.waitingReadsMax',
      '>= Number.MAX_SAFE_INTEGER',
      'reads'
    ],
    [
      'postponed reads do not count towards the limit',
      'raft.postponedReads.length + raft.reads.length',
      'raft.reads.length',
      'reads'
    ],
    [
      'the leader does not count itself when confirming a read',
      'id === raft.id ? UNLIMITED : raft.reads.confirmedBy(id)',
      'raft.reads.confirmedBy(id)',
      'reads'
    ],
    [
      'a read waits for the next heartbeat',
      'raft.reads.add(committed, requester, context);\n    sendRoundIfDue(raft);',
      'raft.reads.add(committed, requester, context);',
      'reads'
    ],
    ['every read starts its own round', 'if (raft.reads.isRoundDue)', 'if (true)', 'reads'],
    [
      'the next round waits for a heartbeat',
      'respondToRead(raft, request);\n    sendRoundIfDue(raft);',
      'respondToRead(raft, request);',
      'reads'
    ],
    ['a read response omits the context', 'response.context = context;', '', 'reads'],
    ['a read response to a peer omits the index', 'response.index = index;', '', 'reads']
  ]),
  ...mutationsOf('read-queue', [
    [
      'a read joins a round that is already in flight',
      'this.#isRoundQueued ? this.#lastSequence : this.#lastSequence + 1',
      'Math.max(1, this.#lastSequence)',
      'reads'
    ],
    [
      'a read does not join a round that is still queued',
      'this.#isRoundQueued ? this.#lastSequence : this.#lastSequence + 1',
      'this.#lastSequence + 1',
      'reads'
    ],
    ['a round is never marked as sent', 'this.#isRoundQueued = false;', '', 'reads'],
    [
      'a read joins a heartbeat that started no new round',
      'newest === undefined || newest.sequence <= this.#lastSequence',
      'newest === undefined',
      'reads'
    ],
    [
      'a response also confirms the next round',
      'this.#requests[count].sequence <= sequence',
      'this.#requests[count].sequence <= sequence + 1',
      'reads'
    ],
    [
      'a response does not confirm its own round',
      'this.#requests[count].sequence <= sequence',
      'this.#requests[count].sequence < sequence',
      'reads'
    ],
    ['a delayed response overrides a newer one', 'sequence > this.confirmedBy(peer)', 'true', 'reads']
  ])
]
