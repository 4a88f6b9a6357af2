import { mutationsOf } from '../mutation.js'

export const LEADING = [
  ...mutationsOf('role/leader', [
    [
      'proposals are taken during a transfer',
      'if (raft.leadTransferee !== NONE) {',
      'if (false) {',
      'transfer'
    ],
    [
      'a peer that answered once counts as active for ever',
      'progress.recentActive = false;',
      '',
      'check-quorum'
    ],
    ['a leader without a quorum goes on', '!raft.tracker.quorumActive()', 'false', 'check-quorum'],
    [
      'an append response does not show that a peer is there',
      'progress.recentActive = true;\n    if (response.reject)',
      'if (response.reject)',
      'check-quorum'
    ],
    [
      'a heartbeat response does not show that a peer is there',
      'progress.recentActive = true;\n    progress.paused = false;',
      'progress.paused = false;',
      'check-quorum'
    ],
    ['a heartbeat response does not end the pause', 'progress.paused = false;', '', 'progress'],
    [
      'a heartbeat response does not find lost appends',
      'progress.match < raft.log.lastIndex || progress.state === ProgressState.probe',
      'false',
      'replication-network'
    ],
    [
      'a removed leader takes proposals',
      '!raft.tracker.progress.has(raft.id)',
      'false',
      'conf-change-limits'
    ],
    [
      'a second change is taken while one waits',
      'raft.pendingConfIndex > raft.log.applied',
      'false',
      'membership'
    ],
    ['a joint configuration takes another change', 'if (isJoint && !isLeave)', 'if (false)', 'membership'],
    ['a configuration that is not joint is left', 'if (!isJoint && isLeave)', 'if (false)', 'membership'],
    [
      'a proposed change is not remembered',
      'raft.pendingConfIndex = raft.log.lastIndex + position + 1;',
      '',
      'membership'
    ],
    ['a dropped change is waited for', 'raft.pendingConfIndex = pendingBefore;', '', 'late-answers'],
    [
      'changes are not checked',
      'failedCheck === undefined || !raft.options.validateConfChanges',
      'true',
      'membership'
    ],
    [
      'a proposal is not sent at once',
      'broadcastAppend(raft);\n    return undefined;',
      'return undefined;',
      'replication-leader'
    ],
    [
      'a refusal in replicate does not lead to probing',
      'progress.becomeProbe();\n    sendAppend(raft, from);',
      'void 0;\n    sendAppend(raft, from);',
      'progress'
    ],
    [
      'the term of a hint is not used',
      'logTerm > 0 ? raft.log.findConflictByTerm(hint, logTerm).index : hint',
      'hint',
      'replication-network'
    ],
    [
      'a refusal is answered only at the next heartbeat',
      'progress.becomeProbe();\n    sendAppend(raft, from);',
      'progress.becomeProbe();',
      'progress'
    ],
    [
      'an acknowledgement of what was known does not end probing',
      '!isUpdated && !(progress.match === index && progress.state === ProgressState.probe)',
      '!isUpdated',
      'progress'
    ],
    [
      'an old acknowledgement has effects',
      '!isUpdated && !(progress.match === index && progress.state === ProgressState.probe)',
      'false',
      'late-answers'
    ],
    ['an acknowledgement does not free the window', 'progress.inflights.freeTo(index);', '', 'flow-control'],
    [
      'an acknowledgement does not end probing',
      'if (progress.state === ProgressState.probe)\n        progress.becomeReplicate();\n    else if',
      'if',
      'scenarios'
    ],
    [
      'an acknowledgement does not end the wait for a snapshot',
      'progress.match + 1 >= raft.log.firstIndex',
      'false',
      'snapshots'
    ],
    [
      'the wait for a snapshot ends while entries are missing',
      'progress.match + 1 >= raft.log.firstIndex',
      'true',
      'late-answers'
    ],
    [
      'a follower behind the commit index is not told',
      'isPeer && !raft.options.deferCommitNotices && progress.canBumpCommit(raft.log.committed)',
      'false',
      'scenarios'
    ],
    [
      'a new commit index is not told',
      'releasePostponedReads(raft);\n        maybeBroadcastCommit(raft, before);',
      'releasePostponedReads(raft);',
      'replication-leader'
    ],
    [
      'a peer that answers late is told a held commit',
      'isPeer && !raft.options.deferCommitNotices &&',
      'isPeer &&',
      'held-commits'
    ],
    ['an acknowledgement brings no more entries', 'sendAllAppends(raft, from);', '', 'flow-control'],
    [
      'a target that has caught up is not told to campaign',
      'maybeSendTimeoutNow(raft, from, progress);',
      '',
      'transfer'
    ],
    ['a failed snapshot keeps its pending index', 'progress.pendingSnapshot = 0;', '', 'snapshots'],
    ['after a snapshot nobody waits for its acknowledgement', 'progress.paused = true;', '', 'snapshots'],
    [
      'a snapshot report counts at any time',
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
    ['early reads are never released', 'releasePostponedReads(raft);', '', 'reads'],
    [
      'an unreachable peer is sent to as before',
      'progress.becomeProbe();\n    raft.trace.debug(',
      'void 0;\n    raft.trace.debug(',
      'progress'
    ],
    [
      'only peers with progress are heard, and any of them',
      'const progress = raft.tracker.progress.get(message.from);',
      'const progress = raft.tracker.progress.get(raft.id);',
      'replication-leader'
    ]
  ]),
  ...mutationsOf('role/transfer', [
    ['leadership goes to a learner', 'if (progress.isLearner) {', 'if (false) {', 'transfer'],
    [
      'leadership goes to a node that is not there',
      'if (!progress.recentActive) {',
      'if (false) {',
      'transfer'
    ],
    [
      'the target is called before it has everything',
      'if (progress.match === raft.log.lastIndex) {',
      'if (true) {',
      'transfer'
    ],
    [
      'the target is called at its next acknowledgement',
      'from !== raft.leadTransferee || progress.match !== raft.log.lastIndex',
      'from !== raft.leadTransferee',
      'transfer'
    ],
    [
      'any peer that has everything is told to campaign',
      'from !== raft.leadTransferee || progress.match !== raft.log.lastIndex',
      'raft.leadTransferee === NONE || progress.match !== raft.log.lastIndex',
      'transfer'
    ],
    ['the target is not sent what it lacks', 'sendAppend(raft, target);', '', 'transfer'],
    ['the time of a transfer began before it', 'raft.electionElapsed = 0;', '', 'transfer'],
    ['asking again extends the time', 'if (previous === target) {', 'if (false) {', 'transfer'],
    ['a transfer to itself', 'if (target === raft.id) {', 'if (false) {', 'transfer'],
    ['a request for the leader itself does not end a transfer', 'raft.abortTransfer();', '', 'transfer']
  ]),
  ...mutationsOf('reads', [
    [
      'a read is confirmed by one answer',
      'raft.reads.take(confirmedSequence(raft))',
      'raft.reads.take(Number.MAX_SAFE_INTEGER)',
      'reads-confirmation'
    ],
    ['a read does not wait for a commit of the term', 'if (!raft.hasCommittedInTerm)', 'if (false)', 'reads'],
    [
      'waiting reads are not limited',
      '>= raft.options.waitingReadsMax',
      '>= Number.MAX_SAFE_INTEGER',
      'reads'
    ],
    [
      'only confirmed reads are limited',
      'raft.postponedReads.length + raft.reads.length',
      'raft.reads.length',
      'reads'
    ],
    [
      'the own confirmation is missing',
      'id === raft.id ? UNLIMITED : raft.reads.confirmedBy(id)',
      'raft.reads.confirmedBy(id)',
      'reads-confirmation'
    ],
    [
      'a read waits for the next heartbeat',
      'raft.reads.add(committed, requester, context);\n    sendRoundIfDue(raft);',
      'raft.reads.add(committed, requester, context);',
      'reads'
    ],
    ['each read has a round of its own', 'if (raft.reads.isRoundDue)', 'if (true)', 'reads-rounds'],
    [
      'the next round waits for a heartbeat',
      'respondToRead(raft, request);\n    sendRoundIfDue(raft);',
      'respondToRead(raft, request);',
      'reads-rounds'
    ],
    ['the answer does not say which read', 'response.context = context;', '', 'reads'],
    ['the answer to another node gives no position', 'response.index = index;', '', 'reads']
  ]),
  ...mutationsOf('read-queue', [
    [
      'a round under way takes reads along',
      'this.#isRoundQueued ? this.#lastSequence : this.#lastSequence + 1',
      'Math.max(1, this.#lastSequence)',
      'reads-confirmation'
    ],
    [
      'reads do not join a round that has not left',
      'this.#isRoundQueued ? this.#lastSequence : this.#lastSequence + 1',
      'this.#lastSequence + 1',
      'reads-rounds'
    ],
    ['a round never leaves', 'this.#isRoundQueued = false;', '', 'reads-confirmation'],
    [
      'a heartbeat without new reads can be joined',
      'newest === undefined || newest.sequence <= this.#lastSequence',
      'newest === undefined',
      'reads-rounds'
    ],
    [
      'an answer confirms the read after the one it saw',
      'this.#requests[count].sequence <= sequence',
      'this.#requests[count].sequence <= sequence + 1',
      'reads-confirmation'
    ],
    [
      'an answer does not confirm the read that it saw',
      'this.#requests[count].sequence <= sequence',
      'this.#requests[count].sequence < sequence',
      'reads-confirmation'
    ],
    [
      'a delayed answer takes a newer one back',
      'sequence > this.confirmedBy(peer)',
      'true',
      'reads-confirmation'
    ]
  ])
]
