import type { Message } from '../../../src/consensus/core/message.js'
import type { Progress } from '../../../src/consensus/core/progress.js'
import type { Index, MemberId } from '../../../src/consensus/core/types.js'
import { message, nameOf, type TestNode } from './support/harness.js'

/** Delivers a peer's acknowledgement of everything up to `index`, and returns the messages that the leader sends. */
export function ack(leader: TestNode, from: MemberId, index: Index): Message[] {
  return leader.receive(message('appendResponse', { from, term: leader.raft.term, index }))
}

/** Delivers a peer's rejection of the append following `index`. The logs may match at `hint`. */
export function rejectAppend(
  leader: TestNode,
  from: MemberId,
  index: Index,
  hint: { index: Index; term: number }
): Message[] {
  const { term } = leader.raft
  return leader.receive(
    message('appendResponse', { from, term, index, reject: true, hint: hint.index, logTerm: hint.term })
  )
}

export function respondToHeartbeat(leader: TestNode, from: MemberId): Message[] {
  return leader.receive(message('heartbeatResponse', { from, term: leader.raft.term }))
}

export function progressOf(leader: TestNode, id: MemberId): Progress {
  const progress = leader.raft.tracker.progress.get(id)
  if (progress === undefined) throw new Error(`no progress for ${id}`)
  return progress
}

/** Moves peers into the `replicate` state, in which appends are pipelined. */
export function replicating(leader: TestNode, ...peers: MemberId[]): TestNode {
  for (const id of peers) ack(leader, id, leader.raft.log.lastIndex)
  return leader.settle()
}

/** Filters messages by type and, optionally, by recipient. */
export function only(messages: readonly Message[], type: string, to?: MemberId): Message[] {
  return messages.filter(each => nameOf(each.type) === type && (to === undefined || each.to === to))
}

/** Formats an append as `prev@term [entries]`. */
export function describeAppend({ index, logTerm, entries }: Message): string {
  return `${index}@${logTerm} [${entries.map(entry => `${entry.index}@${entry.term}`).join(' ')}]`
}
