import { Message, MessageType } from './message.js'
import { jointCommittedIndex } from './quorum.js'
import type { Raft, StepError } from './raft.js'
import type { ReadRequest } from './read-queue.js'
import { broadcastHeartbeat } from './replication.js'
import { NONE, UNLIMITED } from './types.js'

/** Handles a ReadIndex request on the leader (dissertation §6.4). Returns 'dropped' if too many reads are pending. */
export function handleReadIndex(raft: Raft, request: Message): StepError | undefined {
  if (raft.postponedReads.length + raft.reads.length >= raft.options.waitingReadsMax) return 'dropped'
  // A leader, even a sole voter, does not know the true commit index until it has committed an entry in its own term (Raft §8).
  if (!raft.hasCommittedInTerm) raft.postponedReads.push(request)
  else startRead(raft, request)
  return undefined
}

/** Starts the postponed reads once the leader has committed an entry in its own term. */
export function releasePostponedReads(raft: Raft): void {
  if (raft.postponedReads.length === 0 || !raft.hasCommittedInTerm) return
  const requests = raft.postponedReads
  raft.postponedReads = []
  for (const request of requests) startRead(raft, request)
}

function startRead(raft: Raft, { from, context }: Message): void {
  const requester = from === NONE ? raft.id : from
  const { committed } = raft.log
  if (raft.tracker.isSingleton) {
    respondToRead(raft, { sequence: 0, index: committed, from: requester, context })
    return
  }
  raft.reads.add(committed, requester, context)
  sendRoundIfDue(raft)
}

/**
 * Starts a heartbeat round unless one is in flight. Requests that arrive during a round share the next one. That round starts when the
 * current round is confirmed, or when the next periodic heartbeat is due.
 */
function sendRoundIfDue(raft: Raft): void {
  if (raft.reads.isRoundDue) broadcastHeartbeat(raft)
}

/** Records a peer's response to a heartbeat round, and releases the reads that now have a quorum. */
export function confirmReads(raft: Raft, peer: number, sequence: number): void {
  if (raft.reads.length === 0) return
  raft.reads.confirm(peer, sequence)
  releaseConfirmedReads(raft)
}

/** Responds to the reads that a quorum has confirmed. Also called after a configuration change, which may shrink the quorum. */
export function releaseConfirmedReads(raft: Raft): void {
  if (raft.reads.length === 0) return
  for (const request of raft.reads.take(confirmedSequence(raft))) respondToRead(raft, request)
  sendRoundIfDue(raft)
}

function confirmedSequence(raft: Raft): number {
  const { voters, outgoing } = raft.tracker.config
  return jointCommittedIndex(voters, outgoing, id =>
    id === raft.id ? UNLIMITED : raft.reads.confirmedBy(id)
  )
}

function respondToRead(raft: Raft, { index, from, context }: ReadRequest): void {
  if (from === raft.id) {
    raft.readStates.push({ index, context })
    return
  }
  const response = new Message(MessageType.readIndexResponse, from)
  response.index = index
  response.context = context
  raft.send(response)
}
