import { mutationsOf } from '../mutation.js'

const GATED = 'Math.min(quorum, raft.gate.index(id => raft.tracker.progress.get(id)?.match ?? 0))'

export const REPLICATION = [
  ...mutationsOf('replication', [
    [
      'an entry from an earlier term is committed by counting replicas',
      ' || raft.log.term(quorum) !== raft.term',
      '',
      'replication-leader'
    ],
    ['the gate is ignored', GATED, 'quorum', 'gate'],
    [
      "the term is checked at the gate's index",
      'raft.log.term(quorum) !== raft.term',
      `raft.log.term(${GATED}) !== raft.term`,
      'gate'
    ],
    [
      "a heartbeat carries a commit index beyond the peer's match index",
      'Math.min(progress.match, raft.log.committed)',
      'raft.log.committed',
      'replication-leader'
    ],
    [
      'the window is ignored',
      'progress.state === ProgressState.replicate && progress.inflights.isFull',
      'false',
      'flow-control'
    ],
    [
      'a paused peer is sent appends',
      'progress === undefined || progress.isPaused',
      'progress === undefined',
      'progress'
    ],
    ['a snapshot is sent to an inactive peer', 'if (!progress.recentActive) {', 'if (false) {', 'snapshots'],
    [
      'a snapshot is sent to a peer that it does not include',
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
      'an append carries the wrong previous term',
      'append.logTerm = previousTerm;',
      'append.logTerm = raft.term;',
      'replication-network'
    ],
    [
      'sent entries are not recorded',
      'progress.sentEntries(entries.length, payloadSize(entries));',
      '',
      'progress'
    ],
    [
      'the sent commit index is not recorded',
      'progress.sentCommitTo(raft.log.committed);',
      '',
      'replication-leader'
    ],
    [
      'a peer waiting for entries to load is never resumed',
      'if (!progress.loading || id === raft.id)',
      'if (true)',
      'loading'
    ],
    [
      'a peer waiting for entries to load is not recorded',
      'progress.loading = entries === undefined;',
      '',
      'loading'
    ],
    [
      'sending a snapshot does not enter the snapshot state',
      'progress.becomeSnapshot(snapshot.index);',
      '',
      'snapshots'
    ],
    ['heartbeats carry no read round', 'heartbeat.readSequence = raft.reads.lastSequence;', '', 'reads'],
    ['empty appends are always sent', 'entries.length === 0 && !sendIfEmpty', 'false', 'flow-control'],
    [
      'the commit of a configuration change is deferred',
      ' || log.hasUnappliedConfChange',
      '',
      'replication-leader'
    ],
    ['a commit is never deferred', '!options.deferCommitNotices ||', 'true ||', 'replication-leader'],
    [
      'the commit of several entries is deferred',
      'log.committed === before + 1 && ',
      '',
      'replication-leader'
    ],
    ['a commit is deferred under load', ' && log.committed === log.lastIndex', '', 'replication-leader'],
    [
      'the commit index is sent to peers that already have it',
      'id !== raft.id && progress.canBumpCommit(index)',
      'id !== raft.id',
      'replication-leader'
    ]
  ]),
  ...mutationsOf('gate', [
    ["the gate's members are not updated", 'this.members = members;', '', 'gate'],
    ["the gate's required count is not updated", 'this.required = required;', '', 'gate'],
    ['one gate member is always enough', 'matches[needed - 1]', 'matches[0]', 'gate'],
    ['all gate members are always required', 'matches[needed - 1]', 'matches.at(-1)', 'gate'],
    [
      'a gate with fewer members than required is open',
      'needed <= 0',
      'this.members.length < this.required',
      'gate'
    ]
  ]),
  ...mutationsOf('progress', [
    [
      'a peer keeps needing a snapshot after it was sent one',
      'this.needsSnapshot = false;\n        this.next',
      'this.next',
      'snapshots'
    ],
    [
      'a configuration change forgets that a peer needs a snapshot',
      'copy.needsSnapshot = this.needsSnapshot;',
      '',
      'snapshots'
    ],
    ['a rejection of an acknowledged index is processed', 'rejected <= this.match', 'false', 'progress'],
    ['a stale rejection is processed while probing', 'this.next - 1 !== rejected', 'false', 'progress'],
    [
      'a rejection is processed while a snapshot is in flight',
      'maybeDecreaseTo(rejected, hint) {\n        if (this.state === ProgressState.snapshot)\n            return false;',
      'maybeDecreaseTo(rejected, hint) {',
      'progress'
    ],
    [
      'probing after a snapshot ignores its index',
      'this.state === ProgressState.snapshot ? this.pendingSnapshot : 0',
      '0',
      'progress'
    ],
    ['the pending snapshot is not cleared', 'this.pendingSnapshot = 0;', '', 'progress'],
    ['the window is not reset on a state change', 'this.inflights.reset();', '', 'progress'],
    ['probing does not pause', 'this.paused = true;', '', 'progress'],
    ['sending does not advance the next index', 'this.next += count;', '', 'progress'],
    ['a full window does not pause', 'this.paused = this.inflights.isFull;', '', 'flow-control'],
    ['a rejection backtracks one entry at a time', 'Math.min(rejected, hint + 1)', 'rejected', 'progress'],
    [
      'a rejection backtracks below the match index',
      ', this.match + 1);\n            this.paused',
      ', 1);\n            this.paused',
      'progress'
    ],
    [
      'a stale acknowledgement lowers the match index',
      'index <= this.match',
      'index === this.match',
      'progress'
    ],
    [
      'an acknowledgement does not advance the next index',
      'this.next = Math.max(this.next, index + 1);',
      '',
      'progress'
    ],
    [
      'replication does not start from the match index',
      'this.#become(ProgressState.replicate);\n        this.next = this.match + 1;',
      'this.#become(ProgressState.replicate);',
      'progress'
    ],
    ['a snapshot does not advance the next index', 'this.next = index + 1;', '', 'progress'],
    [
      'a peer is sent a commit index that it cannot use',
      'commit > this.sentCommit && this.sentCommit < this.next - 1',
      'true',
      'replication-leader'
    ],
    [
      'the snapshot state does not pause',
      'this.state === ProgressState.snapshot || this.paused',
      'this.paused',
      'snapshots'
    ]
  ]),
  ...mutationsOf('inflights', [
    ['the window is not limited by bytes', ' || this.#bytes >= this.bytesMax', '', 'flow-control'],
    ['the window is not limited by count', 'this.count >= this.messagesMax || ', '', 'flow-control'],
    [
      'an acknowledgement frees only one message',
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
    ['freed bytes are still counted', 'this.#bytes -= this.#sizes[this.#head];', '', 'flow-control']
  ])
]
