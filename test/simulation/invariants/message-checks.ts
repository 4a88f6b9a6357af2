import { messageName } from '../../../src/consensus/core/describe.js'
import { isLocal, type Message, MessageType } from '../../../src/consensus/core/message.js'
import type { MemberId } from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'
import type { DurableLog } from './durable-log.js'

const WITHOUT_TERM: ReadonlySet<number> = new Set([MessageType.propose, MessageType.readIndex])

/** Checks an outgoing message: it must have a term if its type needs one, and everything it promises must be durable. */
export function checkMessage(message: Message, sender: MemberId, disk: DurableLog): void {
  const { type, from, to, term } = message
  const name = () => `${messageName(type)} from ${from} to ${to} at term ${term}`
  demand(!isLocal(type), 'valid messages', () => `${name()} is local but was sent to a peer`)
  // `from` may be another node, because followers forward requests.
  demand(to !== sender && to > 0, 'valid messages', () => `${name()} is not addressed to a peer`)
  // A request that is waiting for a leader has no term.
  if (!WITHOUT_TERM.has(type))
    demand(term > 0 || type === MessageType.transferLeader, 'valid messages', () => `${name()} has no term`)
  if (type === MessageType.appendResponse && !message.reject) checkAcknowledgement(message, disk, name)
  else if (type === MessageType.voteResponse && !message.reject) checkVote(message, disk, name)
  else if (type === MessageType.vote) checkCandidacy(message, disk, name)
}

/**
 * A write from a later term may have replaced the entry before the response was sent. The leader of that term either has the entry or was
 * elected without this node's vote, so the response is merely stale.
 */
function checkAcknowledgement({ index, term }: Message, disk: DurableLog, name: () => string): void {
  const isStillOfTerm = disk.hardState.term === term
  demand(
    !isStillOfTerm || disk.lastIndex >= index,
    'valid messages',
    () => `${name()} acknowledges index ${index}, but the log on disk ends at ${disk.lastIndex}`
  )
  demand(
    disk.hardState.term >= term,
    'valid messages',
    () => `${name()} was sent while the term on disk is ${disk.hardState.term}`
  )
}

function checkVote({ term, to }: Message, { hardState }: DurableLog, name: () => string): void {
  const isOnDisk = hardState.term > term || (hardState.term === term && hardState.vote === to)
  demand(
    isOnDisk,
    'valid messages',
    () => `${name()} was sent while the vote on disk is for ${hardState.vote} in term ${hardState.term}`
  )
}

/** A candidate's own vote must be durable. Otherwise it could win, crash, and win the same term again with a different log. */
function checkCandidacy({ term, from }: Message, { hardState }: DurableLog, name: () => string): void {
  const isOnDisk = hardState.term > term || (hardState.term === term && hardState.vote === from)
  demand(isOnDisk, 'valid messages', () => `${name()} was sent while the term on disk is ${hardState.term}`)
}
