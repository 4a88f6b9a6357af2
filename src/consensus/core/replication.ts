import { invariant } from './invariant.js'
import { Message, MessageType, NO_ENTRIES } from './message.js'
import { type Progress, ProgressState } from './progress.js'
import type { Raft } from './raft.js'
import { type Entry, type Index, isMember, type MemberId, payloadSize } from './types.js'

export function broadcastAppend(raft: Raft): void {
  for (const id of raft.tracker.ids) if (id !== raft.id) sendAppend(raft, id)
}

/**
 * Broadcasts a new commit index. The broadcast may be deferred only if a single entry was committed. Larger commits are sent immediately,
 * so that peers can apply them while waiting for more entries. The commit of a configuration change is never deferred: a leader that
 * removes itself must not be the only node that knows about the commit.
 */
export function maybeBroadcastCommit(raft: Raft, before: Index): void {
  const { options, log } = raft
  const isSingleEntry = log.committed === before + 1 && log.committed === log.lastIndex
  if (!options.deferCommitNotices || !isSingleEntry || log.hasUnappliedConfChange) broadcastAppend(raft)
}

/** Sends the commit index to every peer that could advance its own commit index as a result. Returns the number of peers notified. */
export function sendCommitIndex(raft: Raft, index: Index): number {
  let notified = 0
  for (const [id, progress] of raft.tracker.progress) {
    if (id !== raft.id && progress.canBumpCommit(index) && maybeSendAppend(raft, id, true)) notified++
  }
  return notified
}

export function sendAppend(raft: Raft, to: MemberId): void {
  maybeSendAppend(raft, to, true)
}

/** Sends appends until the peer has been sent all entries or its flow control window is full. */
export function sendAllAppends(raft: Raft, to: MemberId): void {
  while (maybeSendAppend(raft, to, false)) {}
}

/**
 * Sends the peer its next entries, or a snapshot if those entries have been compacted (Raft §5.3, §7). An append without entries serves to
 * deliver the commit index or to probe the peer's log. Returns whether a message was sent.
 */
export function maybeSendAppend(raft: Raft, to: MemberId, sendIfEmpty: boolean): boolean {
  const progress = raft.tracker.progress.get(to)
  if (progress === undefined || progress.isPaused) return false
  const previous = progress.next - 1
  const previousTerm = raft.log.term(previous)
  if (previousTerm === undefined || progress.next < raft.log.firstIndex || progress.needsSnapshot) {
    return maybeSendSnapshot(raft, to, progress)
  }
  const entries = nextEntries(raft, progress)
  if (entries.length === 0 && !sendIfEmpty) return false
  const append = new Message(MessageType.append, to)
  append.index = previous
  append.logTerm = previousTerm
  append.entries = entries
  append.commit = raft.log.committed
  raft.send(append)
  progress.sentEntries(entries.length, payloadSize(entries))
  progress.sentCommitTo(raft.log.committed)
  return true
}

function nextEntries(raft: Raft, progress: Progress): readonly Entry[] {
  if (progress.state === ProgressState.replicate && progress.inflights.isFull) return NO_ENTRIES
  const { messageBytesMax, messageEntriesMax } = raft.options
  const entries = raft.log.entries(progress.next, messageBytesMax)
  progress.loading = entries === undefined
  if (entries === undefined) return NO_ENTRIES
  return entries.length > messageEntriesMax ? entries.slice(0, messageEntriesMax) : entries
}

/** Resumes replication to the peers whose entries had to be loaded from disk. */
export function resumeAfterLogRead(raft: Raft): void {
  for (const id of raft.tracker.ids) {
    const progress = raft.tracker.progress.get(id)!
    if (!progress.loading || id === raft.id) continue
    progress.loading = false
    sendAllAppends(raft, id)
  }
}

/** Resumes replication to the peers that are waiting for a snapshot. */
export function resumeSnapshots(raft: Raft): void {
  for (const [id, { next, needsSnapshot }] of raft.tracker.progress) {
    if (id !== raft.id && (needsSnapshot || next < raft.log.firstIndex)) sendAppend(raft, id)
  }
}

function maybeSendSnapshot(raft: Raft, to: MemberId, progress: Progress): boolean {
  if (!progress.recentActive) {
    raft.trace.debug(() => `ignore sending snapshot to ${to.toString(16)} since it is not recently active`)
    return false
  }
  const snapshot = raft.log.snapshot(to)
  // The peer would reject a snapshot that predates its membership. Sending one could leave the group waiting for the peer forever.
  if (snapshot === undefined || !isMember(snapshot.conf, to)) {
    raft.trace.debug(
      () =>
        `${raft.hex} failed to send snapshot to ${to.toString(16)} because snapshot is temporarily unavailable`
    )
    return false
  }
  invariant(snapshot.index > 0, 'need non-empty snapshot')
  const { firstIndex, committed } = raft.log
  raft.trace.debug(
    () =>
      `${raft.hex} [firstindex: ${firstIndex}, commit: ${committed}] sent snapshot[index: ${snapshot.index}, term: ${snapshot.term}] to ${to.toString(16)} [${progress}]`
  )
  progress.becomeSnapshot(snapshot.index)
  raft.trace.debug(
    () => `${raft.hex} paused sending replication messages to ${to.toString(16)} [${progress}]`
  )
  const message = new Message(MessageType.snapshot, to)
  message.snapshot = snapshot
  raft.send(message)
  return true
}

/**
 * Sends a heartbeat to every peer. The commit index is capped at the peer's `match`, because the peer's entries above `match` may still be
 * those of a previous leader.
 */
export function broadcastHeartbeat(raft: Raft): void {
  raft.reads.startRound()
  for (const id of raft.tracker.ids) {
    if (id === raft.id) continue
    const progress = raft.tracker.progress.get(id)!
    const heartbeat = new Message(MessageType.heartbeat, id)
    heartbeat.commit = Math.min(progress.match, raft.log.committed)
    heartbeat.readSequence = raft.reads.lastSequence
    raft.send(heartbeat)
    progress.sentCommitTo(heartbeat.commit)
  }
}

/**
 * Advances the commit index if possible, and returns whether it did. Only an entry from the current term is committed by counting replicas;
 * earlier entries are committed indirectly (Raft §5.4.2). The term is checked at the quorum index, not at the lower index that the gate
 * allows. Otherwise, nothing could be committed while the gate's learners are still storing entries from earlier terms.
 */
export function maybeCommit(raft: Raft): boolean {
  const quorum = raft.tracker.committed()
  if (quorum <= raft.log.committed || raft.log.term(quorum) !== raft.term) return false
  const index: Index = Math.min(
    quorum,
    raft.gate.index(id => raft.tracker.progress.get(id)?.match ?? 0)
  )
  if (index <= raft.log.committed) return false
  raft.log.commitTo(index)
  return true
}

export function sendTimeoutNow(raft: Raft, to: MemberId): void {
  raft.send(new Message(MessageType.timeoutNow, to))
}
