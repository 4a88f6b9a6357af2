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
import type { DigestAt } from '../apply/state-digest.js'
import type { History } from '../history/history.js'
import { decodeTable, tableUpdate } from '../members/membership.js'

/*
 * What the driver adds to Raft's messages. It uses fields that Raft leaves empty in these types of messages, and no other file
 * knows which. The table is part of the protocol between nodes: rows may be added, but never changed.
 *
 * | name           | message                               | fields                                                          |
 * |----------------|---------------------------------------|-----------------------------------------------------------------|
 * | disk           | all but append, heartbeat, snapshot   | vote: identity of the sender's log; 0: none                     |
 * | (retired)      | heartbeat                             | index: stays 0, or release 0.3.0 misreads context               |
 * | log digest     | append, appendResponse without reject | context: digest at index, 0: none; response: logTerm, its term  |
 * | log digest     | heartbeat with index 0                | context: digest at commit, 0: none                              |
 * | log digest     | votes, pre-votes, and their responses | context: digest at voteCommit, which grants carry too; 0: none  |
 * | term sample    | votes, pre-votes, and their responses | commit: an early entry of voteCommitTerm; hint: digest, 0: none |
 * | acknowledged   | append                                | hint: 1 if the receiver has acknowledged the entry at index     |
 * | fork notice    | forkNotice                            | index: the leader's last index                                  |
 * | state digest   | stateDigest                           | index: applied; hint: where it starts; context: its value       |
 * | report         | heartbeatResponse                     | index: applied; context: newest rules; hint: 1 if disk stalled  |
 * | rest mark      | heartbeat, heartbeatResponse          | logTerm: 1 if the group is to rest                              |
 * | removal notice | preVoteResponse with reject and force | hint: 0; index: an entry at which the receiver is removed       |
 * | refusal notice | preVoteResponse with reject and force | hint: the refused identity, never 0                             |
 * | members notice | append with force                     | entries: one configuration entry with the table of members      |
 */

/** What a member reports with its answers to heartbeats. */
export interface Report {
  readonly applied: Index
  /** The newest rules of apply that the member knows. */
  readonly rules: number
  /** The member answers, but its disk is stalled, full or nearly full. */
  readonly isDiskStalled: boolean
}

/** Tells a member that the others no longer work with it. */
export type Exclusion =
  /** It was removed by the entry at `index`, or by an earlier one. */
  | { readonly kind: 'removal'; readonly index: Index }
  /** `disk` is not the one on which it has stored its votes and confirmed entries. */
  | { readonly kind: 'refusal'; readonly disk: number }

/** Tells a member without a log who the members are. Its sender leads the group. */
export interface MembersNotice {
  /** Index of the leader's configuration entry that these members come from. */
  readonly epoch: Index
  readonly members: readonly Member[]
}

export type Envelope = Pick<Message, 'to' | 'from' | 'term'>

/** These messages contain no disk identity: they promise nothing, and they are frequent or large. */
const WITHOUT_DISK: ReadonlySet<number> = new Set([
  MessageType.append,
  MessageType.heartbeat,
  MessageType.snapshot
])

export function attachDisk(message: Message, disk: number): void {
  if (!WITHOUT_DISK.has(message.type)) message.vote = disk
}

/** 0: the message does not say. */
export function diskIn({ vote }: Message): number {
  return vote
}

/** What identifies the sender's log in its messages. */
export interface IdentifiedLog {
  readonly core: Pick<RaftCore, 'raft'>
  readonly history: Pick<History, 'digestAt' | 'lastRememberedIn'>
  termAt(index: Index): Term | undefined
}

/** Adds the digest of the log at the entry that the message refers to, if it refers to one. */
export function attachLogDigest(message: Message, log: IdentifiedLog): void {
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
      // A response waits for a write. Meanwhile the leader of a later term may have replaced the entry.
      if (message.reject || message.term !== raft.term) break
      message.context = log.history.digestAt(message.index) ?? 0
      message.logTerm = log.termAt(message.index) ?? 0
      break
    case MessageType.preVote:
    case MessageType.preVoteResponse:
    case MessageType.vote:
    case MessageType.voteResponse:
      if (exclusionIn(message) !== undefined) break
      message.voteCommit = raft.log.committed
      message.voteCommitTerm = log.termAt(raft.log.committed) ?? 0
      message.context = log.history.digestAt(raft.log.committed) ?? 0
      attachTermSample(message, log)
      break
  }
}

/** The receiver may have compacted the entry at `voteCommit`, but it remembers how each term began. */
function attachTermSample(vote: Message, log: IdentifiedLog): void {
  let index = log.history.lastRememberedIn(vote.voteCommitTerm)
  if (index === undefined) return
  // The term may have had fewer entries.
  while (index > vote.voteCommit && log.termAt(index) !== vote.voteCommitTerm) index--
  vote.commit = index
  vote.hint = log.history.digestAt(index) ?? 0
}

/** Only for votes, pre-votes and their responses. The entry is of `voteCommitTerm`, and may be uncommitted. */
export function termSampleIn({ commit, hint }: Message): { index: Index; digest: number } | undefined {
  return hint === 0 ? undefined : { index: commit, digest: hint }
}

/** Only for the types of `attachLogDigest`. Undefined: the sender does not know it, or is of an earlier release. */
export function logDigestIn({ type, index, context }: Message): number | undefined {
  return context === 0 || (type === MessageType.heartbeat && index > 0) ? undefined : context
}

/** True if the receiver of this append has acknowledged the entry before it to the same leader. */
export function followsAcknowledged({ hint }: Message): boolean {
  return hint === 1
}

/** Tells a member that the leader's log, which ends at `lastIndex`, lacks an entry that the member has acknowledged. */
export function encodeForkNotice({ to, from, term }: Envelope, lastIndex: Index): Message {
  const message = new Message(MessageType.forkNotice, to, from)
  message.term = term
  message.index = lastIndex
  return message
}

/** The head of the leader's log. */
export function forkNoticeIn({ index, term }: Message): LogHead {
  return { index, term }
}

export function encodeStateDigest({ to, from, term }: Envelope, { index, since, value }: DigestAt): Message {
  const message = new Message(MessageType.stateDigest, to, from)
  message.term = term
  message.index = index
  message.hint = since
  message.context = value
  return message
}

export function stateDigestIn({ type, index, hint, context }: Message): DigestAt | undefined {
  return type === MessageType.stateDigest ? { index, since: hint, value: context } : undefined
}

export function attachReport(response: Message, { applied, rules, isDiskStalled }: Report): void {
  response.index = applied
  response.context = rules
  response.hint = isDiskStalled ? 1 : 0
}

export function reportIn({ type, index, context, hint }: Message): Report | undefined {
  if (type !== MessageType.heartbeatResponse) return undefined
  return { applied: index, rules: Math.max(1, context), isDiskStalled: hint !== 0 }
}

export function attachRestMark(message: Message): void {
  if (message.type === MessageType.heartbeat || message.type === MessageType.heartbeatResponse)
    message.logTerm = 1
}

/** Only for heartbeats and their answers. */
export function hasRestMark({ logTerm }: Message): boolean {
  return logTerm === 1
}

export function encodeExclusion(envelope: Envelope, exclusion: Exclusion): Message {
  const message = notice(MessageType.preVoteResponse, envelope)
  message.reject = true
  if (exclusion.kind === 'removal') message.index = exclusion.index
  else message.hint = exclusion.disk
  return message
}

export function exclusionIn(message: Message): Exclusion | undefined {
  if (message.type !== MessageType.preVoteResponse || !message.reject || !message.force) return undefined
  const { hint, index } = message
  return hint === 0 ? { kind: 'removal', index } : { kind: 'refusal', disk: hint }
}

export function encodeMembers(envelope: Envelope, { epoch, members }: MembersNotice): Message {
  const message = notice(MessageType.append, envelope)
  const data = encodeConfChange(tableUpdate(envelope.from, { members }))
  message.entries = [{ index: epoch, term: envelope.term, kind: EntryKind.confChange, data }]
  return message
}

export function membersIn({ type, force, entries: [entry] }: Message): MembersNotice | undefined {
  if (type !== MessageType.append || !force || entry === undefined) return undefined
  const table = decodeTable(decodeConfChange(entry.data).context)
  return table === undefined ? undefined : { epoch: entry.index, members: table.members }
}

/** Raft sets `force` only in requests for votes, so it marks a notice in the other types. */
function notice(type: MessageType, { to, from, term }: Envelope): Message {
  const message = new Message(type, to, from)
  message.term = term
  message.force = true
  return message
}
