import { messageName } from '../../../src/consensus/core/describe.js'
import { isLocal, type Message, MessageType } from '../../../src/consensus/core/message.js'
import type { MemberId } from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'
import type { DurableLog } from './durable-log.js'

const WITHOUT_TERM: ReadonlySet<number> = new Set([MessageType.propose, MessageType.readIndex])

/** Checks a message when it is sent: it has a term if it needs one, and everything that it promises is on disk. */
export function checkMessage(message: Message, sender: MemberId, disk: DurableLog): void {
  const { type, from, to, term } = message
  const name = () => `${messageName(type)} from ${from} to ${to} at term ${term}`
  demand(!isLocal(type), 'honest messages', () => `${name()} left its node`)
  // `from` may be another node, because followers forward requests.
  demand(to !== sender && to > 0, 'honest messages', () => `${name()} is addressed to nobody else`)
  // A request that waits for a leader has no term.
  if (!WITHOUT_TERM.has(type))
    demand(term > 0 || type === MessageType.transferLeader, 'honest messages', () => `${name()} has no term`)
  if (type === MessageType.appendResponse && !message.reject) checkAcknowledgement(message, disk, name)
  else if (type === MessageType.voteResponse && !message.reject) checkVote(message, disk, name)
  else if (type === MessageType.vote) checkCandidacy(message, disk, name)
}

/**
 * A batch of a later term may have replaced the entry before the answer was sent. The leader of that term either has the entry, or was
 * elected without the vote of this node. The answer is then only a late one.
 */
function checkAcknowledgement({ index, term }: Message, disk: DurableLog, name: () => string): void {
  const isStillOfTerm = disk.hardState.term === term
  demand(
    !isStillOfTerm || disk.lastIndex >= index,
    'honest messages',
    () => `${name()} confirms ${index}, on disk is ${disk.lastIndex}`
  )
  demand(
    disk.hardState.term >= term,
    'honest messages',
    () => `${name()}, but term ${disk.hardState.term} is on disk`
  )
}

function checkVote({ term, to }: Message, { hardState }: DurableLog, name: () => string): void {
  const isOnDisk = hardState.term > term || (hardState.term === term && hardState.vote === to)
  demand(
    isOnDisk,
    'honest messages',
    () => `${name()}, on disk is a vote for ${hardState.vote} at term ${hardState.term}`
  )
}

/** The vote for itself must be on disk. Otherwise a candidate could win, crash, and win the same term again with another log. */
function checkCandidacy({ term, from }: Message, { hardState }: DurableLog, name: () => string): void {
  const isOnDisk = hardState.term > term || (hardState.term === term && hardState.vote === from)
  demand(isOnDisk, 'honest messages', () => `${name()}, on disk is term ${hardState.term}`)
}
