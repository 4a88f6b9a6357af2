// Formats names and log messages exactly as etcd-io/raft does, so that traces can be compared with its scenario files line by line.

import { type Message, MessageType } from './message.js'
import type { Raft } from './raft.js'
import { Role } from './types.js'

const MESSAGE_NAMES: readonly string[] = (() => {
  const names: string[] = []
  const special: Record<string, string> = {
    propose: 'Prop',
    append: 'App',
    appendResponse: 'AppResp',
    voteResponse: 'VoteResp',
    snapshot: 'Snap',
    heartbeatResponse: 'HeartbeatResp',
    snapshotStatus: 'SnapStatus',
    readIndexResponse: 'ReadIndexResp',
    preVoteResponse: 'PreVoteResp',
    storageAppendResponse: 'StorageAppendResp',
    storageApplyResponse: 'StorageApplyResp'
  }
  for (const [key, type] of Object.entries(MessageType))
    names[type] = `Msg${special[key] ?? key[0]!.toUpperCase() + key.slice(1)}`
  return names
})()

const ROLE_NAMES: Record<Role, string> = {
  [Role.follower]: 'StateFollower',
  [Role.candidate]: 'StateCandidate',
  [Role.leader]: 'StateLeader',
  [Role.preCandidate]: 'StatePreCandidate'
}

/** Returns etcd's name for a message type, such as `MsgAppResp`. */
export function messageName(type: MessageType): string {
  return MESSAGE_NAMES[type] ?? `Msg${type}`
}

/** Returns etcd's name for a role, such as `StateFollower`. */
export function roleName(role: Role): string {
  return ROLE_NAMES[role]
}

export function describeNewRaft({ hex, tracker, term, log }: Raft): string {
  const peers = tracker.voterIds.map(id => id.toString(16))
  const { committed, applied, lastIndex, lastTerm } = log
  return `newRaft ${hex} [peers: [${peers.join(',')}], term: ${term}, commit: ${committed}, applied: ${applied}, lastindex: ${lastIndex}, lastterm: ${lastTerm}]`
}

export function describeVote(
  raft: Raft,
  action: 'cast' | 'rejected' | 'ignored',
  { type, from, logTerm, index }: Message
): string {
  const { lastTerm, lastIndex } = raft.log
  const preposition = action === 'cast' ? 'for' : 'from'
  return `${raft.hex} [logterm: ${lastTerm}, index: ${lastIndex}, vote: ${raft.vote.toString(16)}] ${action} ${messageName(type)} ${preposition} ${from.toString(16)} [logterm: ${logTerm}, index: ${index}] at term ${raft.term}`
}

export function describeLease({ options, electionElapsed }: Raft): string {
  return `lease is not expired (remaining ticks: ${options.electionTicks - electionElapsed})`
}
