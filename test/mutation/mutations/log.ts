import { mutationsOf } from '../mutation.js'

export const LOG = [
  ...mutationsOf('log', [
    [
      'a shorter log is up to date',
      '(lastTerm === own && lastIndex >= this.lastIndex)',
      'lastTerm === own',
      'elections-votes'
    ],
    [
      'a longer log of an older term is up to date',
      '(lastTerm === own && lastIndex >= this.lastIndex)',
      'lastIndex >= this.lastIndex',
      'elections-votes'
    ],
    ['a later term is not up to date by itself', 'lastTerm > own || ', '', 'elections-votes'],
    [
      'a follower commits beyond the last new entry',
      'Math.min(committed, lastNew)',
      'Math.min(committed, this.lastIndex)',
      'replication-follower'
    ],
    [
      'every append truncates',
      'if (this.matches(index, term))\n                continue;',
      '',
      'replication-follower'
    ],
    [
      'appending below the commit index is allowed',
      'invariant(first.index > this.committed,',
      'invariant(true,',
      'log'
    ],
    ['an append leaves a gap', '!this.matches(prev.index, prev.term)', 'false', 'replication-follower'],
    [
      'a hint passes over the entries of its own term',
      'if (own <= term)',
      'if (own < term)',
      'replication-network'
    ],
    ['a hint does not jump', 'if (own <= term)', 'if (true)', 'replication-network'],
    [
      'the commit index goes back',
      'commitTo(index) {\n        if (index <= this.committed)',
      'commitTo(index) {\n        if (index === this.committed)',
      'replication-follower'
    ],
    [
      'the commit index goes beyond the log',
      'invariant(index <= this.lastIndex, () => {\n            return `tocommit',
      'invariant(true, () => {\n            return `tocommit',
      'regressions'
    ],
    ['changes in the log are not noted', 'this.#noteConfChanges(entries);', '', 'elections-eligibility'],
    ['truncated changes stay noted', 'this.confIndexes.at(-1) >= first', 'false', 'elections-eligibility'],
    ['applied changes stay noted', 'this.confIndexes[0] <= index', 'false', 'elections-eligibility'],
    [
      'a change that is not committed keeps from campaigning',
      'first !== undefined && first <= this.committed',
      'first !== undefined',
      'elections-eligibility'
    ],
    [
      'entries that are not on the own disk are applied',
      'allowUnstable ? this.committed : Math.min(this.committed, this.stableIndex)',
      'this.committed',
      'log-applying'
    ],
    ['entries are applied before the snapshot', ' || this.hasPendingSnapshot', '', 'log-applying'],
    [
      'entries are applied while they are loaded',
      'this.#applyPaused || this.#applyLoading ||',
      'this.#applyPaused ||',
      'loading'
    ],
    [
      'what is being applied is not limited',
      'this.options.applyBytesMax - this.#applyingBytes',
      'Number.MAX_SAFE_INTEGER',
      'flow-control'
    ],
    [
      'applying never pauses',
      'this.#applyPaused =\n            this.#applyingBytes >= this.options.applyBytesMax || index < this.appliableIndex(allowUnstable);',
      '',
      'log-applying'
    ],
    [
      'applying pauses only at the limit',
      ' || index < this.appliableIndex(allowUnstable)',
      '',
      'log-applying'
    ],
    [
      'applying pauses for ever',
      'this.#applyPaused = this.#applyingBytes >= this.options.applyBytesMax;',
      '',
      'log-applying'
    ],
    [
      'applied bytes stay counted',
      'Math.max(0, this.#applyingBytes - bytes)',
      'this.#applyingBytes',
      'log-applying'
    ],
    ['a restored log keeps its commit index', 'this.committed = snapshot.index;', '', 'snapshots'],
    ['a read crosses from disk to memory over a gap', ' || stored.length < offset - from', '', 'loading'],
    [
      'the apply cursor stays behind a snapshot',
      'this.applying = Math.max(this.applying, index);',
      '',
      'log-applying'
    ]
  ]),
  ...mutationsOf('unstable', [
    ['the write of an entry that was replaced counts', 'if (own !== term) {', 'if (false) {', 'unstable'],
    [
      'truncation keeps the in-progress mark',
      'this.offsetInProgress = Math.min(this.offsetInProgress, first);',
      '',
      'unstable'
    ],
    [
      'entries are handed out again',
      'this.offsetInProgress = this.offset + this.entries.length;',
      '',
      'unstable'
    ],
    ['a snapshot is handed out again', 'this.snapshotInProgress = true;', '', 'unstable'],
    ['replaced entries keep their place', 'this.offset = first;', '', 'unstable'],
    ['replaced entries keep their in-progress mark', 'this.offsetInProgress = first;', '', 'unstable'],
    [
      'any snapshot that is installed counts',
      'this.snapshot?.index !== index',
      'this.snapshot === undefined',
      'unstable'
    ],
    [
      'a restored log keeps entries',
      'this.entries = [];\n        this.snapshot = snapshot;',
      'this.snapshot = snapshot;',
      'unstable'
    ],
    [
      'a restored log keeps the in-progress mark',
      'this.snapshot = snapshot;\n        this.snapshotInProgress = false;',
      'this.snapshot = snapshot;',
      'unstable'
    ],
    [
      'a confirmed write drops everything',
      'this.entries = this.entries.slice(index + 1 - this.offset);',
      'this.entries = [];',
      'unstable'
    ],
    [
      'the term of the snapshot is not known',
      'this.snapshot?.index === index ? this.snapshot.term : undefined',
      'undefined',
      'log'
    ]
  ]),
  ...mutationsOf('raft-core', [
    [
      'answers of strangers are heard',
      'isResponse(type) && !isFromStorage && !this.raft.tracker.progress.has(from)',
      'false',
      'replication-follower'
    ],
    [
      'local messages are taken from the network',
      'isLocal(type) && !isFromStorage',
      'false',
      'replication-follower'
    ],
    ['a write is confirmed in any term', 'response.term = raft.term;', '', 'storage-async'],
    [
      'a write without entries confirms nothing',
      'snapshot !== undefined || this.raft.log.unstable.entries.length > 0',
      'snapshot !== undefined || this.raft.log.unstable.hasNextEntries',
      'snapshots'
    ],
    [
      'entries are handed out without being accepted',
      'raft.log.unstable.acceptInProgress();',
      '',
      'unstable'
    ],
    [
      'what is applied is handed out again',
      'raft.log.acceptApplying(last.index, bytes, !this.options.asyncStorageWrites);',
      '',
      'elections-eligibility'
    ],
    [
      'a changed vote need not be synced',
      'entries.length > 0 || (hard !== undefined && this.#termOrVoteChanged(hard))',
      'entries.length > 0',
      'scenarios'
    ],
    [
      'a relaxed gate commits nothing by itself',
      'this.raft.role !== Role.leader || !maybeCommit(this.raft)',
      'true',
      'gate'
    ],
    [
      'a relaxed gate tells nobody',
      'releasePostponedReads(this.raft);\n        broadcastAppend(this.raft);',
      'releasePostponedReads(this.raft);',
      'gate'
    ],
    ['reads join a round that has left', 'raft.reads.markRoundSent();', '', 'reads-rounds'],
    [
      'nobody is given a state that could do with the log',
      'progress.needsSnapshot = isNeeded;',
      '',
      'state-on-join'
    ],
    ['loaded entries are not looked at', 'this.raft.log.entriesLoaded();', '', 'loading']
  ])
]
