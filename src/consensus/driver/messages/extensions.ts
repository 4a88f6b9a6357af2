import {
  decodeConfChange,
  EntryKind,
  encodeConfChange,
  type Index,
  Message,
  MessageType,
  type RaftCore,
  type Term
} from '../../core/index.js'
import type { LogHead, Member } from '../../ports.js'
import type { LogHistory } from '../history/log-history.js'
import type { DigestAtIndex } from '../history/state-digest.js'
import { createTableUpdate, decodeMemberTable } from '../members/membership.js'

/*
 * The driver's extensions to Raft messages. They reuse fields that Raft leaves empty in these message types, and only this file knows the
 * mapping. The table is part of the peer protocol: rows may be added, but never changed.
 *
 * | name           | message                               | fields                                                          |
 * |----------------|---------------------------------------|-----------------------------------------------------------------|
 * | disk identity  | all but append, heartbeat, snapshot   | vote: identity of the sender's log; 0: none                     |
 * | log digest     | append, appendResponse without reject | context: digest at index, 0: none; response: logTerm, its term  |
 * | log digest     | heartbeat                             | context: digest at commit, 0: none                              |
 * | log digest     | votes, pre-votes, and their responses | context: digest at voteCommit, which grants carry too; 0: none  |
 * | term sample    | votes, pre-votes, and their responses | commit: an early entry of voteCommitTerm; hint: digest, 0: none |
 * | acknowledged   | append                                | hint: 1 if the receiver has acknowledged the entry at index     |
 * | fork notice    | forkNotice                            | index: the leader's last index                                  |
 * | state digest   | stateDigest                           | index: applied; hint: start index; context: digest value        |
 * | report         | heartbeatResponse                     | index: applied; context: feature version; hint: 1 if stalled    |
 * | led groups     | heartbeatResponse                     | commit: 1 + the groups that the sender's node leads             |
 * | backup reach   | heartbeatResponse                     | voteCommit: 1 + 2 × backups, + 1 if unanswered; 0: none         |
 * | catch-up index | heartbeat                             | index: how far it is below commit                               |
 * | quiesce flag   | heartbeat, heartbeatResponse          | logTerm: 1 if the group should quiesce                          |
 * | removal notice | preVoteResponse with reject and force | hint: 0; index: an entry at which the receiver is removed       |
 * | disk mismatch  | preVoteResponse with reject and force | hint: the rejected identity, never 0                            |
 * | members notice | append with force                     | entries: one configuration entry with the membership table      |
 */

/** The status that a member reports in its heartbeat responses. */
export interface HeartbeatReport {
  readonly applied: Index
  /** The highest feature version that the member supports. */
  readonly featureVersionMax: number
  /** Whether the member's disk is stalled, full or nearly full. */
  readonly isDiskStalled: boolean
  /** The number of groups that the member's node leads, as counted for balancing. */
  readonly ledGroups: number
  /** Undefined if the member requires no active backup. */
  readonly reach?: BackupReach | undefined
}

/** Whether a member could commit entries as the leader of a group with active backups. */
export interface BackupReach {
  /** How many active backups it requires, which is a setting of its node. 0 if it cannot connect to that many, or to a quorum. */
  readonly backups: number
  /** Whether it has recently given up leadership, because backups that it could connect to did not respond. */
  readonly wasUnanswered: boolean
}

/** Notifies a member that it has been excluded from the group. */
export type ExclusionNotice =
  /** The member was removed by the entry at `index` or an earlier one. */
  | { readonly kind: 'removal'; readonly index: Index }
  /** The member's current disk, `disk`, is not the one on which it stored its votes and acknowledged entries. */
  | { readonly kind: 'diskMismatch'; readonly disk: number }

/** Sent by the leader to a MESSAGING_ONLY member, which has no log from which to learn the current members. */
export interface MembersNotice {
  /** Index of the configuration entry that these members come from. */
  readonly epoch: Index
  readonly members: readonly Member[]
}

export type Envelope = Pick<Message, 'to' | 'from' | 'term'>

/** These message types omit the disk identity, because they acknowledge nothing and are frequent or large. */
const WITHOUT_DISK: ReadonlySet<number> = new Set([
  MessageType.append,
  MessageType.heartbeat,
  MessageType.snapshot
])

export function attachDiskIdentity(message: Message, disk: number): void {
  if (!WITHOUT_DISK.has(message.type)) message.vote = disk
}

/** Returns the sender's disk identity, or 0 if the message has none. */
export function readDiskIdentity({ vote }: Message): number {
  return vote
}

/** A log whose digests can be attached to outgoing messages. */
export interface LogWithDigests {
  readonly core: Pick<RaftCore, 'raft'>
  readonly history: Pick<LogHistory, 'digestAt' | 'lastRetainedDigestIndex'>
  termAt(index: Index): Term | undefined
}

/** If the message refers to a log entry, attaches the log's digest at that entry. */
export function attachLogDigest(message: Message, log: LogWithDigests): void {
  const { raft } = log.core
  switch (message.type) {
    case MessageType.append:
      if (message.force) break
      message.context = log.history.digestAt(message.index) ?? 0
      if (message.index <= (raft.tracker.progress.get(message.to)?.match ?? -1)) message.hint = 1
      break
    case MessageType.heartbeat:
      message.context = log.history.digestAt(message.commit) ?? 0
      break
    case MessageType.appendResponse:
      // While the response was waiting for its write, the leader of a later term may have overwritten the entry.
      if (message.reject || message.term !== raft.term) break
      message.context = log.history.digestAt(message.index) ?? 0
      message.logTerm = log.termAt(message.index) ?? 0
      break
    case MessageType.preVote:
    case MessageType.preVoteResponse:
    case MessageType.vote:
    case MessageType.voteResponse:
      if (decodeExclusion(message) !== undefined) break
      message.voteCommit = raft.log.committed
      message.voteCommitTerm = log.termAt(raft.log.committed) ?? 0
      message.context = log.history.digestAt(raft.log.committed) ?? 0
      attachTermSample(message, log)
      break
  }
}

/** Attaches the digest of an early entry in `voteCommitTerm`. The receiver retains that digest even if it has compacted `voteCommit`. */
function attachTermSample(vote: Message, log: LogWithDigests): void {
  let index = log.history.lastRetainedDigestIndex(vote.voteCommitTerm)
  if (index === undefined) return
  // The term may have ended before that index.
  while (index > vote.voteCommit && log.termAt(index) !== vote.voteCommitTerm) index--
  vote.commit = index
  vote.hint = log.history.digestAt(index) ?? 0
}

/** Returns the index and digest set by `attachTermSample`. The sampled entry is from `voteCommitTerm`, and may be uncommitted. */
export function readSampledDigest({ commit, hint }: Message): { index: Index; digest: number } | undefined {
  return hint === 0 ? undefined : { index: commit, digest: hint }
}

/** Returns the digest set by `attachLogDigest`, or undefined if the sender does not know it. */
export function readLogDigest({ context }: Message): number | undefined {
  return context === 0 ? undefined : context
}

/** Returns whether the receiver of this append has already acknowledged the preceding entry to the same leader. */
export function followsAcknowledgedEntry({ hint }: Message): boolean {
  return hint === 1
}

/** Creates a notice that the leader is missing an entry that the recipient has acknowledged. `lastIndex` is the leader's last index. */
export function encodeForkNotice({ to, from, term }: Envelope, lastIndex: Index): Message {
  const message = new Message(MessageType.forkNotice, to, from)
  message.term = term
  message.index = lastIndex
  return message
}

/** Returns the head of the leader's log from a fork notice. */
export function decodeForkNotice({ index, term }: Message): LogHead {
  return { index, term }
}

export function encodeStateDigest(
  { to, from, term }: Envelope,
  { index, since, value }: DigestAtIndex
): Message {
  const message = new Message(MessageType.stateDigest, to, from)
  message.term = term
  message.index = index
  message.hint = since
  message.context = value
  return message
}

export function decodeStateDigest({ type, index, hint, context }: Message): DigestAtIndex | undefined {
  return type === MessageType.stateDigest ? { index, since: hint, value: context } : undefined
}

export function attachHeartbeatReport(
  response: Message,
  { applied, featureVersionMax, isDiskStalled, ledGroups, reach }: HeartbeatReport
): void {
  response.index = applied
  response.context = featureVersionMax
  response.hint = isDiskStalled ? 1 : 0
  response.commit = ledGroups + 1
  // `voteCommitTerm` must stay 0, or the core would take this for a commit index if the response is from an earlier term.
  if (reach !== undefined) response.voteCommit = 1 + 2 * reach.backups + Number(reach.wasUnanswered)
}

export function readHeartbeatReport(message: Message): HeartbeatReport | undefined {
  const { type, index, context, hint, commit, voteCommit } = message
  if (type !== MessageType.heartbeatResponse) return undefined
  const report = {
    applied: index,
    featureVersionMax: context,
    isDiskStalled: hint !== 0,
    ledGroups: commit - 1
  }
  if (voteCommit === 0) return report
  return {
    ...report,
    reach: { backups: Math.floor((voteCommit - 1) / 2), wasUnanswered: voteCommit % 2 === 0 }
  }
}

/** Tells a follower after which index it should keep its log. The value is relative, so that it takes no space while no member lags. */
export function attachCatchUpIndex(heartbeat: Message, index: Index): void {
  heartbeat.index = Math.max(0, heartbeat.commit - index)
}

export function readCatchUpIndex({ type, commit, index }: Message): Index | undefined {
  return type === MessageType.heartbeat ? commit - index : undefined
}

export function setQuiesceFlag(message: Message): void {
  if (message.type === MessageType.heartbeat || message.type === MessageType.heartbeatResponse)
    message.logTerm = 1
}

/** Returns whether a heartbeat or heartbeat response has the quiesce flag. Not meaningful for other message types. */
export function hasQuiesceFlag({ logTerm }: Message): boolean {
  return logTerm === 1
}

export function encodeExclusion(envelope: Envelope, exclusion: ExclusionNotice): Message {
  const message = notice(MessageType.preVoteResponse, envelope)
  message.reject = true
  if (exclusion.kind === 'removal') message.index = exclusion.index
  else message.hint = exclusion.disk
  return message
}

export function decodeExclusion(message: Message): ExclusionNotice | undefined {
  if (message.type !== MessageType.preVoteResponse || !message.reject || !message.force) return undefined
  const { hint, index } = message
  return hint === 0 ? { kind: 'removal', index } : { kind: 'diskMismatch', disk: hint }
}

export function encodeMembersNotice(envelope: Envelope, { epoch, members }: MembersNotice): Message {
  const message = notice(MessageType.append, envelope)
  const data = encodeConfChange(createTableUpdate(envelope.from, { members }))
  message.entries = [{ index: epoch, term: envelope.term, kind: EntryKind.confChange, data }]
  return message
}

export function decodeMembersNotice({ type, force, entries: [entry] }: Message): MembersNotice | undefined {
  if (type !== MessageType.append || !force || entry === undefined) return undefined
  const table = decodeMemberTable(decodeConfChange(entry.data).context)
  return table === undefined ? undefined : { epoch: entry.index, members: table.members }
}

/** Creates a notice, which is marked by the `force` flag. Raft itself sets that flag only in vote requests. */
function notice(type: MessageType, { to, from, term }: Envelope): Message {
  const message = new Message(type, to, from)
  message.term = term
  message.force = true
  return message
}
