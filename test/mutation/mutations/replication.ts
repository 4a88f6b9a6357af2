import { mutationsOf } from '../mutation.js'

const GATED = 'Math.min(quorum, raft.gate.index(id => raft.tracker.progress.get(id)?.match ?? 0))'

export const REPLICATION = [
  ...mutationsOf('replication', [
    [
      'an entry of an old term is committed by counting',
      ' || raft.log.term(quorum) !== raft.term',
      '',
      'replication-leader'
    ],
    ['the gate is not asked', GATED, 'quorum', 'gate'],
    [
      'the term is tested on what the gate has',
      'raft.log.term(quorum) !== raft.term',
      `raft.log.term(${GATED}) !== raft.term`,
      'gate'
    ],
    [
      'a heartbeat tells a commit index that the peer does not have',
      'Math.min(progress.match, raft.log.committed)',
      'raft.log.committed',
      'replication-leader'
    ],
    [
      'the window is not respected',
      'progress.state === ProgressState.replicate && progress.inflights.isFull',
      'false',
      'flow-control'
    ],
    [
      'a paused peer is sent to',
      'progress === undefined || progress.isPaused',
      'progress === undefined',
      'progress'
    ],
    [
      'a snapshot is sent to a peer that is not there',
      'if (!progress.recentActive) {',
      'if (false) {',
      'snapshots'
    ],
    [
      'a snapshot is sent that does not contain the peer',
      ' || !isMember(snapshot.conf, to)',
      '',
      'snapshots'
    ],
    [
      'the size of an append is not limited',
      'raft.log.entries(progress.next, messageBytesMax)',
      'raft.log.entries(progress.next, Number.MAX_SAFE_INTEGER)',
      'flow-control'
    ],
    [
      'the number of entries in an append is not limited',
      'entries.length > messageEntriesMax',
      'false',
      'flow-control'
    ],
    ['an append carries no commit index', 'append.commit = raft.log.committed;', '', 'replication-leader'],
    [
      'an append does not name the term before it',
      'append.logTerm = previousTerm;',
      'append.logTerm = raft.term;',
      'replication-network'
    ],
    [
      'what was sent is not noted',
      'progress.sentEntries(entries.length, payloadSize(entries));',
      '',
      'progress'
    ],
    [
      'the commit index that was told is not noted',
      'progress.sentCommitTo(raft.log.committed);',
      '',
      'held-commits'
    ],
    [
      'a peer that waits for entries from disk waits for ever',
      'if (!progress.loading || id === raft.id)',
      'if (true)',
      'loading'
    ],
    [
      'a peer that waits for entries from disk is not remembered',
      'progress.loading = entries === undefined;',
      '',
      'loading'
    ],
    [
      'a snapshot that was sent is not waited for',
      'progress.becomeSnapshot(snapshot.index);',
      '',
      'snapshots'
    ],
    ['heartbeats carry no read round', 'heartbeat.readSequence = raft.reads.lastSequence;', '', 'reads'],
    ['empty appends are always sent', 'entries.length === 0 && !sendIfEmpty', 'false', 'flow-control'],
    ['the commit of a change is held back', ' || log.hasUnappliedConfChange', '', 'held-commits'],
    ['a commit is never held back', '!options.deferCommitNotices ||', 'true ||', 'held-commits'],
    ['the commit of several entries is held back', 'log.committed === before + 1 && ', '', 'held-commits'],
    ['a commit is held back under load', ' && log.committed === log.lastIndex', '', 'held-commits'],
    [
      'everybody is told what is committed',
      'id !== raft.id && progress.canBumpCommit(index)',
      'id !== raft.id',
      'held-commits'
    ]
  ]),
  ...mutationsOf('gate', [
    ['the members of the gate stay', 'this.members = members;', '', 'gate'],
    ['the requirement of the gate stays', 'this.required = required;', '', 'gate'],
    ['one member of the gate is enough', 'matches[needed - 1]', 'matches[0]', 'gate'],
    ['all members of the gate are needed', 'matches[needed - 1]', 'matches.at(-1)', 'gate'],
    [
      'a gate with fewer members than required is open',
      'needed <= 0',
      'this.members.length < this.required',
      'gate'
    ]
  ]),
  ...mutationsOf('progress', [
    [
      'a state is given for ever',
      'this.needsSnapshot = false;\n        this.next',
      'this.next',
      'state-on-join'
    ],
    [
      'a change of the configuration forgets which peer needs a state',
      'copy.needsSnapshot = this.needsSnapshot;',
      '',
      'state-on-join'
    ],
    ['a stale refusal counts in replicate', 'rejected <= this.match', 'false', 'progress'],
    ['a stale refusal counts in probe', 'this.next - 1 !== rejected', 'false', 'progress'],
    [
      'a refusal counts while a snapshot is under way',
      'maybeDecreaseTo(rejected, hint) {\n        if (this.state === ProgressState.snapshot)\n            return false;',
      'maybeDecreaseTo(rejected, hint) {',
      'progress'
    ],
    [
      'after a snapshot its position is forgotten',
      'this.state === ProgressState.snapshot ? this.pendingSnapshot : 0',
      '0',
      'progress'
    ],
    ['the pending snapshot is kept', 'this.pendingSnapshot = 0;', '', 'progress'],
    ['the window is kept when the state changes', 'this.inflights.reset();', '', 'progress'],
    ['probing does not pause', 'this.paused = true;', '', 'progress'],
    ['the next index does not move', 'this.next += count;', '', 'progress'],
    ['a full window does not pause', 'this.paused = this.inflights.isFull;', '', 'flow-control'],
    ['a refusal goes back one entry at a time', 'Math.min(rejected, hint + 1)', 'rejected', 'progress'],
    [
      'a refusal goes below what is known to match',
      ', this.match + 1);\n            this.paused',
      ', 1);\n            this.paused',
      'progress'
    ],
    ['an acknowledgement takes a newer one back', 'index <= this.match', 'index === this.match', 'progress'],
    [
      'an acknowledgement does not move the next index',
      'this.next = Math.max(this.next, index + 1);',
      '',
      'progress'
    ],
    [
      'replication starts where it was',
      'this.#become(ProgressState.replicate);\n        this.next = this.match + 1;',
      'this.#become(ProgressState.replicate);',
      'progress'
    ],
    ['a snapshot does not move the next index', 'this.next = index + 1;', '', 'progress'],
    [
      'a peer is told what it can not use',
      'commit > this.sentCommit && this.sentCommit < this.next - 1',
      'true',
      'held-commits'
    ],
    [
      'a snapshot does not pause',
      'this.state === ProgressState.snapshot || this.paused',
      'this.paused',
      'snapshots'
    ]
  ]),
  ...mutationsOf('inflights', [
    ['the bytes of the window are not limited', ' || this.#bytes >= this.bytesMax', '', 'flow-control'],
    ['the messages of the window are not limited', 'this.count >= this.messagesMax || ', '', 'flow-control'],
    [
      'an acknowledgement frees one message',
      'while (this.#head < this.#indexes.length && this.#indexes[this.#head] <= index)',
      'if (this.#head < this.#indexes.length && this.#indexes[this.#head] <= index)',
      'flow-control'
    ],
    [
      'an acknowledgement does not free its own message',
      'this.#indexes[this.#head] <= index',
      'this.#indexes[this.#head] < index',
      'flow-control'
    ],
    ['freed bytes stay counted', 'this.#bytes -= this.#sizes[this.#head];', '', 'flow-control']
  ])
]
