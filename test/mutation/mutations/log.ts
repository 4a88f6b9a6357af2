import { mutationsOf } from '../mutation.js'

export const LOG = [
  ...mutationsOf('log', [
    [
      'a shorter log counts as up-to-date',
      '(lastTerm === own && lastIndex >= this.lastIndex)',
      'lastTerm === own',
      'elections-votes'
    ],
    [
      'a longer log with an earlier term counts as up-to-date',
      '(lastTerm === own && lastIndex >= this.lastIndex)',
      'lastIndex >= this.lastIndex',
      'elections-votes'
    ],
    ['a log with a later term does not count as up-to-date', 'lastTerm > own || ', '', 'elections-votes'],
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
      'a hint skips the entries of its own term',
      'if (own <= term)',
      'if (own < term)',
      'replication-network'
    ],
    ['a hint does not skip any entries', 'if (own <= term)', 'if (true)', 'replication-network'],
    [
      'the commit index regresses',
      'commitTo(index) {\n        if (index <= this.committed)',
      'commitTo(index) {\n        if (index === this.committed)',
      'replication-follower'
    ],
    [
      'the commit index advances beyond the log',
      'invariant(index <= this.lastIndex, () => {\n            return `tocommit',
      'invariant(true, () => {\n            return `tocommit',
      'regressions'
    ],
    [
      'appended configuration changes are not tracked',
      'this.#noteConfChanges(entries);',
      '',
      'elections-eligibility'
    ],
    [
      'truncated configuration changes are still tracked',
      'this.confIndexes.at(-1) >= first',
      'false',
      'elections-eligibility'
    ],
    [
      'applied configuration changes are still tracked',
      'this.confIndexes[0] <= index',
      'false',
      'elections-eligibility'
    ],
    [
      'an uncommitted configuration change prevents a campaign',
      'first !== undefined && first <= this.committed',
      'first !== undefined',
      'elections-eligibility'
    ],
    [
      'unstable entries are applied',
      'allowUnstable ? this.committed : Math.min(this.committed, this.stableIndex)',
      'this.committed',
      'log-applying'
    ],
    ['entries are applied before a pending snapshot', ' || this.hasPendingSnapshot', '', 'log-applying'],
    [
      'entries are applied while they are being loaded',
      'this.#applyPaused || this.#applyLoading ||',
      'this.#applyPaused ||',
      'loading'
    ],
    [
      'the size of the entries being applied is not limited',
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
      'applying does not pause after a truncated batch',
      ' || index < this.appliableIndex(allowUnstable)',
      '',
      'log-applying'
    ],
    [
      'applying never resumes',
      'this.#applyPaused = this.#applyingBytes >= this.options.applyBytesMax;',
      '',
      'log-applying'
    ],
    [
      'applied bytes are still counted',
      'Math.max(0, this.#applyingBytes - bytes)',
      'this.#applyingBytes',
      'log-applying'
    ],
    ['a restored log keeps its old commit index', 'this.committed = snapshot.index;', '', 'snapshots'],
    [
      'a slice leaves a gap between stable and unstable entries',
      ' || stored.length < offset - from',
      '',
      'loading'
    ],
    [
      'the applying index stays behind a snapshot',
      'this.applying = Math.max(this.applying, index);',
      '',
      'log-applying'
    ]
  ]),
  ...mutationsOf('unstable', [
    ['the write of an overwritten entry makes it stable', 'if (own !== term) {', 'if (false) {', 'unstable'],
    [
      'truncation keeps the in-progress offset',
      'this.offsetInProgress = Math.min(this.offsetInProgress, first);',
      '',
      'unstable'
    ],
    [
      'entries are released for writing twice',
      'this.offsetInProgress = this.offset + this.entries.length;',
      '',
      'unstable'
    ],
    ['a snapshot is released for writing twice', 'this.snapshotInProgress = true;', '', 'unstable'],
    ['overwriting all entries keeps the old offset', 'this.offset = first;', '', 'unstable'],
    [
      'overwriting all entries keeps the in-progress offset',
      'this.offsetInProgress = first;',
      '',
      'unstable'
    ],
    [
      'any installed snapshot clears the pending one',
      'this.snapshot?.index !== index',
      'this.snapshot === undefined',
      'unstable'
    ],
    [
      'a restored log keeps its unstable entries',
      'this.entries = [];\n        this.snapshot = snapshot;',
      'this.snapshot = snapshot;',
      'unstable'
    ],
    [
      'a restored log keeps the snapshot in-progress flag',
      'this.snapshot = snapshot;\n        this.snapshotInProgress = false;',
      'this.snapshot = snapshot;',
      'unstable'
    ],
    [
      'a completed write drops all unstable entries',
      'this.entries = this.entries.slice(index + 1 - this.offset);',
      'this.entries = [];',
      'unstable'
    ],
    [
      'the term of the pending snapshot is unknown',
      'this.snapshot?.index === index ? this.snapshot.term : undefined',
      'undefined',
      'log'
    ]
  ]),
  ...mutationsOf('raft-core', [
    [
      'responses from non-members are processed',
      'isResponse(type) && !isFromStorage && !this.raft.tracker.progress.has(from)',
      'false',
      'replication-follower'
    ],
    [
      'local messages are accepted from the network',
      'isLocal(type) && !isFromStorage',
      'false',
      'replication-follower'
    ],
    ['a storage response carries no term', 'response.term = raft.term;', '', 'storage-async'],
    [
      'a write without new entries makes nothing stable',
      'snapshot !== undefined || this.raft.log.unstable.entries.length > 0',
      'snapshot !== undefined || this.raft.log.unstable.hasNextEntries',
      'snapshots'
    ],
    [
      'entries in a Ready are not marked as in progress',
      'raft.log.unstable.acceptInProgress();',
      '',
      'unstable'
    ],
    [
      'entries being applied are released again',
      'raft.log.acceptApplying(last.index, bytes, !this.options.asyncStorageWrites);',
      '',
      'elections-eligibility'
    ],
    [
      'a changed vote does not require an fsync',
      'entries.length > 0 || (hard !== undefined && this.#termOrVoteChanged(hard))',
      'entries.length > 0',
      'scenarios'
    ],
    [
      'relaxing the gate does not commit pending entries',
      'this.raft.role !== Role.leader || !maybeCommit(this.raft)',
      'true',
      'gate'
    ],
    [
      'relaxing the gate does not notify the peers',
      'releasePostponedReads(this.raft);\n        broadcastAppend(this.raft);',
      'releasePostponedReads(this.raft);',
      'gate'
    ],
    ['a read joins a round that has been sent', 'raft.reads.markRoundSent();', '', 'reads'],
    ['a peer cannot be forced to receive a snapshot', 'progress.needsSnapshot = isNeeded;', '', 'snapshots'],
    ['applying does not resume after entries are loaded', 'this.raft.log.entriesLoaded();', '', 'loading']
  ])
]
